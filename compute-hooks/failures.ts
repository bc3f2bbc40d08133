/** The compute API's errors, with Nova's messages and status codes. */

import type { Facts, Failure } from '#common';
import {
  entryWithMessage,
  type FailureTable,
  failureFactory,
  faultDialect,
  frameworkFailures,
} from '#core/api';

export const computeFailures = {
  ...frameworkFailures,
  'method-not-allowed': {
    kind: 'invalid',
    status: 405,
    say: () => 'The method specified is not allowed for this resource.',
  },
  'not-found': {
    kind: 'missing',
    status: 404,
    say: (facts) => `${facts.what} ${facts.id} could not be found.`,
  },
  missing: entryWithMessage('missing', 404),
  refused: entryWithMessage('invalid', 400),
  forbidden: entryWithMessage('denied', 403),
  'refused-conflict': entryWithMessage('conflict', 409),
  'over-quota': entryWithMessage('denied', 403),
  'wrong-state': {
    kind: 'conflict',
    status: 409,
    say: (facts) =>
      `Cannot '${facts.action}' instance ${facts.id} while it is in ${facts.what} ${facts.state}`,
  },
  locked: { kind: 'conflict', status: 409, say: (facts) => `Instance ${facts.id} is locked` },
  'change-failed': entryWithMessage('bug', 500),
  'change-unavailable': entryWithMessage('unreachable', 503),
  'revision-changed': entryWithMessage('conflict', 409),
  'not-supported': entryWithMessage('invalid', 501),
  'not-implemented': {
    kind: 'invalid',
    status: 501,
    say: (facts) => `${facts.what} is not implemented.`,
  },
} as const satisfies FailureTable;

export type ComputeCode = keyof typeof computeFailures;

export const computeFailure = failureFactory(computeFailures);

export const notFound = (what: string, id: string): Failure =>
  computeFailure('not-found', { what, id });

export const refused = (why: string, facts?: Facts): Failure =>
  computeFailure('refused', { ...facts, why });

export const missing = (why: string): Failure => computeFailure('missing', { why });
export const conflicting = (why: string, facts?: Facts): Failure =>
  computeFailure('refused-conflict', { ...facts, why });

export const schemaInvalid = (detail: string): Failure =>
  computeFailure('schema-invalid', { detail });

export const computeDialect = faultDialect(computeFailures);
