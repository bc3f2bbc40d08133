/** The alarm service's errors, in Aodh's format. */

import type { Failure } from '#common';
import {
  type Dialect,
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
} from '#core/api';

export { invalid, missing } from '#core/api';

export const alarmFailures = {
  ...frameworkFailures,
  ...genericFailures,
  'forbidden-action': { kind: 'denied', status: 403, say: () => 'RBAC Authorization Failed' },
  'schema-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid input: ${facts.detail}`,
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: () => 'The request body is not valid JSON. Correct its syntax',
  },
  'body-too-large': {
    kind: 'invalid',
    status: 413,
    say: () => 'The request body is too large. Send a smaller alarm or query',
  },
  'route-missing': { kind: 'missing', status: 404, say: () => 'Not Found' },
  'method-not-allowed': { kind: 'invalid', status: 405, say: () => 'Method Not Allowed' },
  'over-quota': {
    kind: 'denied',
    status: 403,
    say: () => 'Alarm quota exceeded for this project',
  },
} as const satisfies FailureTable;

export const alarmDialect: Dialect = {
  failures: alarmFailures,
  body: ({ status, message }) => ({
    error_message: {
      faultstring: message,
      faultcode: status < 500 ? 'Client' : 'Server',
      debuginfo: null,
    },
  }),
};

export const alarmFailure = failureFactory(alarmFailures);
export const notImplemented = (why: string): Failure => alarmFailure('not-implemented', { why });
