/** Request bodies against JSON schemas, with the words OpenStack services use. */
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv';
import type { TSchema } from 'typebox';

// Bodies are small and parsed already; every keyword a schema uses must be known (strict).
const ajv = new Ajv({
  strict: true,
  allowUnionTypes: true,
  allErrors: false,
  discriminator: false,
});

/** What is wrong with a body, for people, and in parts for dialects that word it themselves. */
export interface BodyProblem {
  readonly detail: string;
  /** Where, as a JSON pointer; a property that is missing or unexpected is the last part. */
  readonly at: string;
  /** The schema's keyword that does not hold, and what it demands where that is a number or a type. */
  readonly keyword: string;
  readonly wanted: string | number | undefined;
}

export type BodyCheck = (body: unknown) => BodyProblem | undefined;

/** Says in a sentence what is wrong with a body, or nothing. */
export function compileSchema(schema: TSchema): (body: unknown) => string | undefined {
  const check = bodyCheckOf(schema);
  return (body) => check(body)?.detail;
}

/**
 * Returns a function that says what is wrong with a body, or nothing. Compiled when it is first asked: there are hundreds of
 * schemas, most of a run's requests are of a few kinds, and compiled code is large.
 */
export function bodyCheckOf(schema: TSchema): BodyCheck {
  let validate: ValidateFunction | undefined;
  return (body) => {
    validate ??= ajv.compile(schema);
    if (validate(body)) return undefined;
    const [first] = validate.errors ?? [];
    if (first === undefined)
      return {
        detail: 'The request body does not match the schema of the operation',
        at: '',
        keyword: '',
        wanted: undefined,
      };
    const { instancePath, keyword, params } = first;
    const property: unknown = params.missingProperty ?? params.additionalProperty;
    const wanted: unknown = params.limit ?? params.type;
    return {
      detail: wordingOf(first, body),
      at: property === undefined ? instancePath : `${instancePath}/${escaped(String(property))}`,
      keyword,
      wanted: typeof wanted === 'number' || typeof wanted === 'string' ? wanted : undefined,
    };
  };
}

const escaped = (name: string) => name.replaceAll('~', '~0').replaceAll('/', '~1');

function wordingOf(error: ErrorObject, body: unknown): string {
  if (error.keyword === 'required') {
    const where = pathOf(error.instancePath);
    const name = String(error.params.missingProperty);
    return where === ''
      ? `'${name}' is a required property`
      : `Invalid input for field '${where}': '${name}' is a required property`;
  }
  if (error.keyword === 'additionalProperties') {
    const name = String(error.params.additionalProperty);
    return `Additional properties are not allowed ('${name}' was unexpected)`;
  }
  const where = pathOf(error.instancePath);
  const value = JSON.stringify(valueAt(body, error.instancePath)) ?? 'undefined';
  const shown = /password|secret/i.test(where) ? 'The value' : value.slice(0, 200);
  return `Invalid input for field '${where}': ${shown} ${error.message ?? 'is invalid'}`;
}

export const pointerParts = (pointer: string) =>
  pointer
    .split('/')
    .slice(1)
    .map((part) => part.replaceAll('~1', '/').replaceAll('~0', '~'));

const pathOf = (pointer: string) => pointerParts(pointer).join('/');

function valueAt(body: unknown, pointer: string): unknown {
  let value = body;
  for (const part of pointerParts(pointer)) {
    if (typeof value !== 'object' || value === null) return undefined;
    value = Reflect.get(value, part);
  }
  return value;
}

/** Whether data is nested deeper than `depthMax`; hostile bodies nest to exhaust the stack of whoever walks them. */
export function nestsDeeper(data: unknown, depthMax: number): boolean {
  let level: unknown[] = [data];
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > depthMax) return true;
    level = level.flatMap((value) =>
      typeof value === 'object' && value !== null ? Object.values(value) : [],
    );
  }
  return false;
}
