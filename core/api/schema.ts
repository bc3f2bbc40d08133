/** Validates request bodies against JSON schemas, with OpenStack's error messages. */
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv';
import type { TSchema } from 'typebox';
import { patternInWords } from './pattern-words.ts';

const options = { strict: true, allowUnionTypes: true, allErrors: false, discriminator: false };
/** Created at first use, so that it does not delay the start. */
let ajv: Ajv | undefined;

/** A validation error as a message, and in parts for services with their own wording. */
export interface BodyProblem {
  readonly detail: string;
  /** A JSON pointer, which ends in the property if the property is missing or unexpected. */
  readonly at: string;
  /** The keyword that failed, and its limit or type if it has one. */
  readonly keyword: string;
  readonly wanted: string | number | undefined;
}

export type BodyCheck = (body: unknown) => BodyProblem | undefined;

/** The returned function gives an error message, or undefined for a valid body. */
export function compileSchema(schema: TSchema): (body: unknown) => string | undefined {
  const check = bodyCheckOf(schema);
  return (body) => check(body)?.detail;
}

/** Compiles at first use: there are hundreds of schemas, and compiled code is large. */
export function bodyCheckOf(schema: TSchema): BodyCheck {
  let validate: ValidateFunction | undefined;
  return (body) => {
    ajv ??= new Ajv(options);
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
    const expected: unknown = params.limit ?? params.type;
    return {
      detail: wordingOf(first, body),
      at: property === undefined ? instancePath : `${instancePath}/${escaped(String(property))}`,
      // To a user, a blank text is an empty text.
      keyword: keyword === 'pattern' && params.pattern === '\\S' ? 'blank' : keyword,
      wanted: typeof expected === 'number' || typeof expected === 'string' ? expected : undefined,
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
  const why =
    error.keyword === 'pattern' ? patternInWords(String(error.params.pattern)) : error.message;
  return `Invalid input for field '${where}': ${shown} ${why ?? 'is invalid'}`;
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

/** Guards recursive code against bodies that nest deeply enough to overflow the stack. */
export function exceedsDepth(data: unknown, depthMax: number): boolean {
  const isNesting = (value: unknown): value is object =>
    typeof value === 'object' && value !== null;
  let level = [data].filter(isNesting);
  for (let depth = 1; level.length > 0; depth++) {
    if (depth > depthMax) return true;
    level = level.flatMap((value) => Object.values(value)).filter(isNesting);
  }
  return false;
}
