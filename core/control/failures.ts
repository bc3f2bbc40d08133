/** Error responses of the control service. */

import type { Facts } from '#common';
import { type FailureTable, frameworkFailures } from '#core/api';

const detail = (facts: Facts) => String(facts.detail);

export const controlFailures = {
  ...frameworkFailures,
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: (facts) => `You are not authorized to perform the requested action: ${facts.action}.`,
  },
  'body-invalid': { kind: 'invalid', status: 400, say: (facts) => `Bad body: ${facts.detail}.` },
  'bad-cursor': {
    kind: 'invalid',
    status: 400,
    say: () => 'Invalid event marker. Use the cursor of the previous response.',
  },
  'no-such-operation': {
    kind: 'missing',
    status: 404,
    say: () => 'There is no such operation. GET /v1/operations lists the operations.',
  },
  'operation-too-late': {
    kind: 'conflict',
    status: 409,
    say: () =>
      'The operation cannot be cancelled: it has ended, or can no longer be rolled back. Check its state.',
  },
  'operator-invalid': { kind: 'invalid', status: 400, say: detail },
  'operator-denied': { kind: 'denied', status: 403, say: detail },
  'operator-missing': { kind: 'missing', status: 404, say: detail },
  'operator-conflict': { kind: 'conflict', status: 409, say: detail },
  'operator-busy': { kind: 'busy', status: 503, say: detail },
  'method-not-allowed': { kind: 'invalid', status: 405, say: () => 'Method not allowed.' },
} as const satisfies FailureTable;
