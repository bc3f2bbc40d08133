/** Placement's error bodies: a list of one error, with title, detail and code. */

import type { Failure } from '#common';
import { type Dialect, entryWithMessage, type FailureTable, failureOf } from '#core/api';
import { computeFailures } from '../failures.ts';
import { placementMax, placementMin } from './versions.ts';

const conflict = entryWithMessage('conflict', 409);
const invalid = entryWithMessage('invalid', 400);

/** Placement's error codes, without the prefix `placement.`. */
const placementFailures = {
  ...computeFailures,
  concurrent_update: conflict,
  'inventory.inuse': conflict,
  duplicate_name: conflict,
  'resource_provider.inuse': conflict,
  'resource_provider.cannot_delete_parent': conflict,
  'resource_provider.not_found': invalid,
  'query.duplicate_key': invalid,
  'query.bad_value': invalid,
  'query.missing_value': invalid,
} as const satisfies FailureTable;

export type PlacementCode = Exclude<keyof typeof placementFailures, keyof typeof computeFailures>;

export const placementFailure = (code: PlacementCode, why: string): Failure =>
  failureOf(placementFailures, code, { why });

const codeOf = (code: string) =>
  Object.hasOwn(placementFailures, code) && !Object.hasOwn(computeFailures, code)
    ? `placement.${code}`
    : 'placement.undefined_code';

export const placementDialect: Dialect = {
  failures: placementFailures,
  body: ({ status, title, message, code }) => ({
    errors: [
      {
        status,
        title,
        detail: message,
        code: codeOf(code),
        // Clients request their newest microversion, and negotiate from these fields.
        ...(status === 406 ? { max_version: placementMax, min_version: placementMin } : {}),
      },
    ],
  }),
};
