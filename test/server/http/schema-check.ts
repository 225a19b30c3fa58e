/** Validates JSON against the schemas of the OpenAPI document, with an independent validator. */
import assert from "node:assert/strict";
import { Ajv, type ValidateFunction } from "ajv";
import type { JsonSchema } from "../../../src/server/http/json-schema.ts";

const ajv = new Ajv({ allowUnionTypes: true, keywords: ["x-code"], formats: { int64: true } });
const validators = new Map<string, ValidateFunction>();

export function assertMatches(schema: JsonSchema, value: unknown, where: string): void {
  const key = JSON.stringify(schema);
  const validate = validators.get(key) ?? ajv.compile(schema);
  validators.set(key, validate);
  if (!validate(value))
    assert.fail(`${where}: ${JSON.stringify(value)}: ${ajv.errorsText(validate.errors)}`);
}
