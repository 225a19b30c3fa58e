/** Random schemas in three libraries, values for them, and a model of what readers must get. */
import { type } from "arktype";
import * as fc from "fast-check";
import * as v from "valibot";
import { z } from "zod";
import type { StandardSchemaV1 } from "@standard-schema/spec";

type Presence = "required" | "optional" | "constant" | "generated";
interface Member {
  readonly presence: Presence;
  readonly shape: Shape;
}
interface ObjectShape {
  readonly kind: "object";
  readonly members: readonly Member[];
  /** A transform gives each member another name. */
  readonly isRenamed: boolean;
}
/** `shout` appends "!", so it shows a value that was transformed twice. */
type Shape =
  | { readonly kind: "text" | "number" | "shout" | "date" | "any" }
  | { readonly kind: "list"; readonly item: Shape }
  | ObjectShape;

export const secret = "SECRET";
/** Stands for any generated value in an expected output. */
export const generated = "generated";
let generatedCount = 0;
const generate = () => `${generated}-${++generatedCount}`;
const shout = (text: string) => `${text}!`;
const toDate = (text: string) => new Date(text);
const renamed = (object: object) =>
  Object.fromEntries(Object.entries(object).map(([name, value]) => [`new_${name}`, value]));
const hasDefault = ({ presence }: Member) => presence === "constant" || presence === "generated";
const defaultOf = ({ presence }: Member) => (presence === "constant" ? () => "same" : generate);
const membersOf = <T>(
  { members }: ObjectShape,
  make: (member: Member, name: string) => [string, T],
) => Object.fromEntries(members.map((member, at) => make(member, `m${at}`)));

function inZod(shape: Shape): z.ZodType {
  if (shape.kind === "list") return z.array(inZod(shape.item));
  if (shape.kind !== "object") {
    const text = z.string();
    const leaves = { shout: text.transform(shout), date: text.transform(toDate) };
    return { text, number: z.number(), any: z.unknown(), ...leaves }[shape.kind];
  }
  const object = z.object(
    membersOf(shape, (member, name): [string, z.ZodType] => {
      const own = inZod(member.shape);
      if (hasDefault(member)) return [name, own.default(defaultOf(member))];
      return [name, member.presence === "optional" ? own.optional() : own];
    }),
  );
  return shape.isRenamed ? object.transform(renamed) : object;
}

function inValibot(shape: Shape): v.GenericSchema {
  if (shape.kind === "list") return v.array(inValibot(shape.item));
  if (shape.kind !== "object") {
    const text = v.string();
    const leaves = {
      shout: v.pipe(text, v.transform(shout)),
      date: v.pipe(text, v.transform(toDate)),
    };
    return { text, number: v.number(), any: v.unknown(), ...leaves }[shape.kind];
  }
  const object = v.object(
    membersOf(shape, (member, name): [string, v.GenericSchema] => {
      const own = inValibot(member.shape);
      if (hasDefault(member)) return [name, v.optional(v.string(), defaultOf(member))];
      return [name, member.presence === "optional" ? v.optional(own) : own];
    }),
  );
  return shape.isRenamed
    ? v.pipe(
        object,
        v.transform((given) => renamed(given)),
      )
    : object;
}

function inArktype(shape: Shape): type.Any {
  if (shape.kind === "list") return inArktype(shape.item).array();
  if (shape.kind !== "object") {
    const text = type("string");
    const leaves = { shout: text.pipe(shout), date: text.pipe(toDate) };
    return { text, number: type("number"), any: type("unknown"), ...leaves }[shape.kind];
  }
  const members = membersOf(shape, (member, name): [string, unknown] => {
    const own = inArktype(member.shape);
    if (hasDefault(member)) return [name, [own, "=", defaultOf(member)]];
    return [member.presence === "optional" ? `${name}?` : name, own];
  });
  const object = type.raw({ "+": "delete", ...members }) as unknown as type.Any<object>;
  return shape.isRenamed ? object.pipe(renamed) : object;
}

export const libraries: Readonly<Record<string, (shape: Shape) => StandardSchemaV1>> = {
  zod: inZod,
  valibot: inValibot,
  arktype: inArktype,
};

const leafShapes = fc.record({ kind: fc.constantFrom("text", "number", "shout", "date", "any") });

function objectShapes(depth: number): fc.Arbitrary<ObjectShape> {
  const inner: fc.Arbitrary<Shape> =
    depth === 0 ? leafShapes : fc.oneof(leafShapes, objectShapes(depth - 1));
  const member: fc.Arbitrary<Member> = fc.oneof(
    fc.record({
      presence: fc.constantFrom("required", "optional"),
      shape: fc.oneof(
        inner,
        inner.map((item): Shape => ({ kind: "list", item })),
      ),
    }),
    fc.record({
      presence: fc.constantFrom("constant", "generated"),
      shape: fc.constant({ kind: "text" }),
    }),
  );
  return fc.record({
    kind: fc.constant("object"),
    members: fc.array(member, { minLength: 1, maxLength: 4 }),
    isRenamed: fc.constantFrom(false, false, false, true),
  });
}

export interface Sample {
  readonly given: unknown;
  readonly expected: unknown;
  /** JSON would change it. */
  readonly isLossy: boolean;
  readonly hasGenerated: boolean;
  /** It lacks a generated member that a transform has moved, so that no input can keep it. */
  readonly isUnstable: boolean;
}

const plain = { isLossy: false, hasGenerated: false, isUnstable: false };
const sample = (given: unknown, expected = given): Sample => ({ given, expected, ...plain });
const dates = fc.date({ noInvalidDate: true });
const lossy = [Buffer.of(1), NaN, new Map([[1, 2]]), 1n];

/** Values without a schema. */
export const anyValues: fc.Arbitrary<Sample> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc
      .jsonValue({ maxDepth: 2 })
      .map((json) => sample(json, JSON.parse(JSON.stringify(json)))),
  },
  { weight: 2, arbitrary: dates.map((at) => sample({ at, none: undefined }, { at: at.toJSON() })) },
  {
    weight: 1,
    arbitrary: fc.constantFrom(...lossy).map((part) => ({ ...sample({ part }), isLossy: true })),
  },
);

function joined(parts: readonly Sample[], given: unknown, expected: unknown): Sample {
  const has = (name: keyof typeof plain) => parts.some((part) => part[name]);
  return {
    given,
    expected,
    isLossy: has("isLossy"),
    hasGenerated: has("hasGenerated"),
    isUnstable: has("isUnstable"),
  };
}

function samplesOf(shape: Shape): fc.Arbitrary<Sample> {
  const texts = fc.string({ unit: "grapheme", maxLength: 4 });
  switch (shape.kind) {
    case "text":
      return texts.map((text) => sample(text));
    case "number":
      return fc.double({ noNaN: true, noDefaultInfinity: true }).map((n) => sample(n, n + 0));
    case "shout":
      return texts.map((text) => sample(text, shout(text)));
    case "date":
      return dates.map((date) => sample(date));
    case "any":
      return anyValues;
    case "list":
      return fc.array(samplesOf(shape.item), { maxLength: 3 }).map((items) =>
        joined(
          items,
          items.map(({ given }) => given),
          items.map(({ expected }) => expected),
        ),
      );
    case "object":
      return objectSamples(shape);
  }
}

function objectSamples({ members, isRenamed }: ObjectShape): fc.Arbitrary<Sample> {
  const absent = {
    optional: sample(undefined),
    constant: sample(undefined, "same"),
    generated: { ...sample(undefined, generated), hasGenerated: true },
  };
  const parts = members.map(({ presence, shape }) =>
    presence === "required"
      ? samplesOf(shape)
      : fc.oneof(samplesOf(shape), fc.constant(absent[presence])),
  );
  return fc.tuple(fc.tuple(...parts), fc.boolean()).map(([all, hasSecret]) => {
    const objectOf = (side: "given" | "expected") =>
      Object.fromEntries(
        all.flatMap((part, at) => (part[side] === undefined ? [] : [[`m${at}`, part[side]]])),
      );
    const given = { ...objectOf("given"), ...(hasSecret && { hash: secret }) };
    const made = joined(
      all,
      given,
      isRenamed ? renamed(objectOf("expected")) : objectOf("expected"),
    );
    return { ...made, isUnstable: made.isUnstable || (isRenamed && made.hasGenerated) };
  });
}

/** A shape for {@link libraries}, with a value that fits it. */
export const shapedValues = objectShapes(2).chain((shape) =>
  samplesOf(shape).map((value) => ({ shape, ...value })),
);
