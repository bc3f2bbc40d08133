/**
 * Versions that every copy of a bucket was shown to have with the same stamp. Any update that comes
 * later has seen that stamp, so the update outranks a deletion that ranks directly after the stamp.
 */
import { isFailure } from '#common';
import { objectFailure } from '../../failures.ts';
import type { ObjectInfo } from '../../object-service.ts';
import { encodeStamp, stampOf } from './stamp.ts';

const condition = 'confirmed-by-all-copies';

export const confirmationOf = (info: ObjectInfo): string =>
  `${info.versionId ?? 'null'} ${encodeStamp(stampOf(info))}`;

export const unconfirmed = (): Error =>
  objectFailure(
    'condition-failed',
    'The other regions have not confirmed the object. Retry later',
    {
      facts: { condition },
    },
  );

export const isUnconfirmed = (error: unknown): boolean =>
  isFailure(error) && error.facts.condition === condition;

export function checkConfirmed(info: ObjectInfo, confirmed: ReadonlySet<string> | undefined): void {
  if (confirmed?.has(confirmationOf(info)) !== true) throw unconfirmed();
}
