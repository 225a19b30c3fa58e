/** Builds objects whose optional fields must be absent, not `undefined`. */

type Present<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** The fields that have a value: `present({ a: 1, b: undefined })` is `{ a: 1 }`. */
export function present<const Fields extends object>(fields: Fields): Present<Fields> {
  const kept: Partial<Fields> = {};
  for (const name in fields) if (fields[name] !== undefined) kept[name] = fields[name];
  return kept as Present<Fields>;
}

/** A copy without the optional field `name`. */
export function without<Fields extends object>(fields: Fields, name: keyof Fields): Fields {
  const { [name]: _, ...others } = fields;
  return others as Fields;
}
