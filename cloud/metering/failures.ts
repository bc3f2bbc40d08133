/** Error responses of the metering service, with Gnocchi's messages and status codes. */

import { Failure } from '#common';
import {
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
} from '#core/api/failures';

export { conflict, invalid, missing } from '#core/api/failures';

export const meteringFailures = {
  ...frameworkFailures,
  ...genericFailures,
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

export const meteringFailure = failureFactory(meteringFailures);

/** Gnocchi's structured error. Clients such as Ceilometer act on its cause and detail. */
export interface Explanation {
  readonly cause: string;
  readonly reason?: string;
  readonly detail: unknown;
}

export function structuredFailure(kind: 'invalid' | 'missing', explanation: Explanation): Failure {
  const { cause, reason } = explanation;
  const detail = JSON.stringify(explanation.detail);
  const why = `${cause}: ${reason ?? detail}`;
  return new Failure(kind, kind, why, { facts: { why, cause, reason, detail }, worded: true });
}

export const invalidInput = (why: string, ...at: readonly string[]): Failure =>
  structuredFailure('invalid', inputProblem(why, at));

export const invalidArgument = (name: string, reason: string): Failure =>
  structuredFailure('invalid', { cause: 'Argument value error', reason, detail: name });

/** `references` are metrics with their aggregation methods. */
export const notAggregable = (reason: string, references: unknown): Failure =>
  structuredFailure('invalid', {
    cause: "Metrics can't being aggregated",
    reason,
    detail: references,
  });

export function inputProblem(why: string, at: readonly string[]): Explanation {
  const location = at.map((part) =>
    /^\d+$/.test(part) ? `[${part}]` : `['${part.slice(0, 64)}']`,
  );
  // As in Gnocchi, only errors about values get this suffix, not those about keys.
  const of = /^(extra keys|required key)/.test(why) ? '' : ' for dictionary value';
  const reason = at.length === 0 ? why : `${why}${of} @ data${location.join('')}`;
  return { cause: 'Invalid input', reason, detail: at };
}
