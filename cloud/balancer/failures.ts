/** The load balancer API's errors, in Octavia's form. */

import { networkFailures } from '#cloud/network';
import type { Failure } from '#common';
import {
  type Dialect,
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
  invalid,
  missing,
} from '#core/api';

const balancerFailures = {
  // Allocating addresses fails with the network's codes.
  ...networkFailures,
  ...frameworkFailures,
  ...genericFailures,
  'over-quota': {
    kind: 'denied',
    status: 403,
    say: ({ resource, limit }) =>
      `Quota has been met for resources: ${String(resource).split('.').at(-1)}. The limit is ${limit}: delete some, or ask for a higher quota.`,
  },
} as const satisfies FailureTable;

export const balancerDialect: Dialect = {
  failures: balancerFailures,
  body: ({ status, message }) => ({
    faultcode: status < 500 ? 'Client' : 'Server',
    faultstring: message,
    debuginfo: null,
  }),
};

const fail = failureFactory(balancerFailures);

export const notImplemented = (why: string): Failure => fail('not-implemented', { why });
export const notFound = (title: string, id: string): Failure =>
  missing(`${title} ${id.slice(0, 64)} not found.`);

export function ensureValid(holds: unknown, why: string): asserts holds {
  if (!holds) throw invalid(`Validation failure: ${why}`);
}
