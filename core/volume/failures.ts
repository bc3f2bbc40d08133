/** The volume API's failures, with Cinder's messages and status codes. */

import type { Facts, Failure } from '#common';
import {
  entryWithMessage,
  type FailureTable,
  failureFactory,
  faultDialect,
  frameworkFailures,
} from '#core/api';

const reason = (facts: Facts) => String(facts.why ?? '');

export const volumeFailures = {
  ...frameworkFailures,
  unauthorized: { kind: 'denied', status: 401, say: () => 'Authentication required' },
  // Cinder's router returns 404 for an unsupported method.
  'method-not-allowed': {
    kind: 'missing',
    status: 404,
    say: () => 'The resource could not be found.',
  },
  'url-malformed': { kind: 'invalid', status: 400, say: () => 'Malformed request url' },
  'not-found': {
    kind: 'missing',
    status: 404,
    say: (facts) => `${facts.what} ${facts.id} could not be found.`,
  },
  'no-such-key': {
    kind: 'missing',
    status: 404,
    say: (facts) => `${facts.what} has no ${facts.items} with key ${facts.key}.`,
  },
  'invalid-input': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid input received: ${reason(facts)}`,
  },
  refused: entryWithMessage('invalid', 400),
  'invalid-volume': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid volume: ${reason(facts)}`,
  },
  'invalid-snapshot': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid snapshot: ${reason(facts)}`,
  },
  'invalid-backup': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid backup: ${reason(facts)}`,
  },
  unavailable: entryWithMessage('busy', 503),
  'refused-conflict': entryWithMessage('conflict', 409),
  'over-quota': entryWithMessage('busy', 413),
  'not-implemented': {
    kind: 'invalid',
    status: 501,
    say: (facts) => `${facts.what} is not implemented.`,
  },
} as const satisfies FailureTable;

export const volumeFailure = failureFactory(volumeFailures);

export const notFound = (what: string, id: string): Failure =>
  volumeFailure('not-found', { what, id });

export const volumeDialect = faultDialect(volumeFailures);

export const unknownAction = (name: string): Failure =>
  volumeFailure('refused', { why: `There is no such action: ${name.slice(0, 64)}` });
