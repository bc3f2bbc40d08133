/** Every failure the metering service can answer with, in Gnocchi's words and status codes. */
import {
  type Dialect,
  type FailureTable,
  failing,
  pointerParts,
  statedFailures,
  usualFailures,
} from '#cloud/api';
import { type Facts, Failure } from '#common';

export { conflict, invalid, missing } from '#cloud/api';

export const meteringFailures = {
  ...usualFailures,
  ...statedFailures,
  unauthorized: {
    kind: 'denied',
    status: 401,
    say: () => 'This server could not verify that you are authorized to access the document.',
  },
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: () => 'Access was denied to this resource.',
  },
  'schema-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid input: ${facts.detail}`,
  },
  'body-invalid': { kind: 'invalid', status: 400, say: () => 'Unable to decode body' },
  'body-too-large': { kind: 'invalid', status: 413, say: () => 'The request is too large' },
  'media-type-unsupported': { kind: 'invalid', status: 415, say: () => 'Unsupported Media Type' },
  'write-protocol-unsupported': { kind: 'invalid', status: 415, say: (facts) => `${facts.why}` },
  'precondition-failed': {
    kind: 'invalid',
    status: 412,
    say: () => 'The resource is not as the request expects it.',
  },
} as const satisfies FailureTable;

export type MeteringCode = keyof typeof meteringFailures;

export const meteringDialect: Dialect = {
  failures: meteringFailures,
  body: ({ status, title, message, code, facts }) => ({
    ...{ code: status, title },
    description: code === 'schema-invalid' ? bodyProblem(facts) : descriptionOf(facts, message),
  }),
};

export const meteringFailure = failing(meteringFailures);

/** What is wrong, why, and with what, apart from each other: programs such as Ceilometer look at the cause and take what it is about. */
export interface Explanation {
  readonly cause: string;
  readonly reason?: string;
  readonly detail: unknown;
}

export function explained(kind: 'invalid' | 'missing', told: Explanation): Failure {
  const { cause, reason } = told;
  const detail = JSON.stringify(told.detail);
  const why = `${cause}: ${reason ?? detail}`;
  return new Failure(kind, kind, why, { facts: { why, cause, reason, detail }, worded: true });
}

/** Of a body, at a place in it. */
export const invalidInput = (why: string, ...at: readonly string[]): Failure =>
  explained('invalid', inputProblem(why, at));

/** Of the query. */
export const invalidArgument = (name: string, reason: string): Failure =>
  explained('invalid', { cause: 'Argument value error', reason, detail: name });

/** `references` are metrics with their methods. */
export const notAggregable = (reason: string, references: unknown): Failure =>
  explained('invalid', { cause: "Metrics can't being aggregated", reason, detail: references });

function descriptionOf({ cause, reason, detail }: Facts, message: string): unknown {
  if (cause === undefined) return message;
  const told = { cause, detail: JSON.parse(String(detail)) as unknown };
  return reason === undefined ? told : { ...told, reason };
}

function inputProblem(why: string, at: readonly string[]): Explanation {
  const place = at.map((part) => (/^\d+$/.test(part) ? `[${part}]` : `['${part.slice(0, 64)}']`));
  // Keys themselves are wrong in themselves, values are those of a key.
  const of = /^(extra keys|required key)/.test(why) ? '' : ' for dictionary value';
  const reason = at.length === 0 ? why : `${why}${of} @ data${place.join('')}`;
  return { cause: 'Invalid input', reason, detail: at };
}

const typeNames: Readonly<Record<string, string>> = {
  ...{ array: 'a list', object: 'a dictionary', string: 'str', boolean: 'bool' },
  ...{ integer: 'int', number: 'Real' },
};

/** What a schema found, in the words that Gnocchi has for it. */
function bodyProblem({ detail, at = '', keyword, wanted }: Facts): Explanation {
  const words: Readonly<Record<string, string>> = {
    required: 'required key not provided',
    additionalProperties: 'extra keys not allowed',
    type: `expected ${typeNames[String(wanted)] ?? wanted}`,
    minItems: `length of value must be at least ${wanted}`,
    minLength: `length of value must be at least ${wanted}`,
    maxItems: `length of value must be at most ${wanted}`,
    maxLength: `length of value must be at most ${wanted}`,
    minimum: `value must be at least ${wanted}`,
    maximum: `value must be at most ${wanted}`,
    enum: 'not a valid value',
  };
  const known = Object.hasOwn(words, String(keyword)) ? words[String(keyword)] : undefined;
  return inputProblem(known ?? String(detail), pointerParts(String(at)));
}
