/** The notes by which the expirer (`proxy/swift/objects/expirer.ts`) finds expired objects. */
import type { Clock } from '#common';
import type { Records } from './records.ts';
import type { ObjectAddress } from './symlinks.ts';

const hourS = 3_600;

/** The set of Swift's notes that are due in an hour, counted from 1970. */
export const expirySet = (hour: number): string => `expiring/${hour}`;

/** Call this before the write. `frees`: the write adds no data, so full devices must accept it. */
export async function noteExpiry(
  { records, clock }: { readonly records: Records; readonly clock: Clock },
  { account, container, object }: ObjectAddress,
  deleteAtS: number,
  options: { readonly frees: boolean },
): Promise<void> {
  // The write may compute its expiry a moment later.
  const dueS = deleteAtS + 1;
  const name = `${account}/${container}/${object}`;
  // The job never returns to an hour that it has left. While the time is not confirmed, the job may
  // be in either of two hours.
  const hourAt = (nowUs: number) => Math.floor(Math.max(dueS, nowUs / 1_000_000) / hourS);
  for (const hour of new Set([clock.earliestUs(), clock.latestUs()].map(hourAt)))
    await records.update({ kind: 'swift', owner: expirySet(hour), name }, () => `${dueS}`, options);
}
