/** Every failure the metering service can answer with, in Gnocchi's words and status codes. */
import { type FailureTable, failing, statedFailures, usualFailures } from '#cloud/api/failures';
import { Failure } from '#common';

export { conflict, invalid, missing } from '#cloud/api/failures';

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
  'body-too-large': {
    kind: 'invalid',
    status: 413,
    say: () => 'The request body is too large. Send the measures in smaller batches',
  },
  'media-type-unsupported': { kind: 'invalid', status: 415, say: () => 'Unsupported Media Type' },
  'write-protocol-unsupported': { kind: 'invalid', status: 415, say: (facts) => `${facts.why}` },
  'precondition-failed': {
    kind: 'invalid',
    status: 412,
    say: () =>
      'The resource does not match the precondition of the request. Read it again and use its current ETag.',
  },
} as const satisfies FailureTable;

export const meteringFailure = failing(meteringFailures);

/** What is wrong, why, and with what, apart from each other: programs such as Ceilometer look at the cause and take what it is about. */
export interface Explanation {
  readonly cause: string;
  readonly reason?: string;
  readonly detail: unknown;
}

export function explained(kind: 'invalid' | 'missing', explanation: Explanation): Failure {
  const { cause, reason } = explanation;
  const detail = JSON.stringify(explanation.detail);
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

export function inputProblem(why: string, at: readonly string[]): Explanation {
  const location = at.map((part) => (/^\d+$/.test(part) ? `[${part}]` : `['${part.slice(0, 64)}']`));
  // Keys themselves are wrong in themselves, values are those of a key.
  const of = /^(extra keys|required key)/.test(why) ? '' : ' for dictionary value';
  const reason = at.length === 0 ? why : `${why}${of} @ data${location.join('')}`;
  return { cause: 'Invalid input', reason, detail: at };
}
