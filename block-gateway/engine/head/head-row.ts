/** Reading and changing the head row of a volume. */

import { assert, Failure, isFailure } from '#common';
import type { Tables } from '#quorum';
import { decodeHead, encodeHead, headRef, type VolumeHead } from './head.ts';

export function missingVolume(volumeId: string): Failure {
  return new Failure('missing', 'volume-missing', 'Volume not found. Check its name or ID', {
    facts: { volumeId },
  });
}

export async function findHead(tables: Tables, volumeId: string): Promise<VolumeHead | undefined> {
  const row = await tables.get(headRef(volumeId));
  return row === undefined ? undefined : decodeHead(row.meta);
}

/**
 * Compare-and-set: `change` may run again on a newer head. It may use the devices' reserve, because
 * opening, trimming and deleting must work on a full cluster.
 */
export async function changeHead(
  tables: Tables,
  volumeId: string,
  change: (head: VolumeHead) => VolumeHead,
  heldSinceUs?: number,
): Promise<VolumeHead> {
  let changed: VolumeHead | undefined;
  await tables.update(
    headRef(volumeId),
    (present) => {
      if (present === undefined) throw missingVolume(volumeId);
      const head = decodeHead(present.meta);
      changed = change(head);
      assertFollows(changed, head);
      return { meta: encodeHead(changed), bytes: 0, body: Buffer.alloc(0), heldSinceUs };
    },
    { frees: true },
  );
  if (changed === undefined) throw missingVolume(volumeId);
  return changed;
}

export const isDeleted = ({ state }: VolumeHead): boolean =>
  state === 'deleting' || state === 'gone';

/** Invariant: no change readmits a fenced gateway, or revives a deleted volume. */
function assertFollows(next: VolumeHead, head: VolumeHead): void {
  assert(next.id === head.id && next.createdUs === head.createdUs, 'a head keeps its volume');
  assert(next.epoch >= head.epoch, "a volume's epoch never decreases");
  assert(isDeleted(next) || !isDeleted(head), 'a deleted volume stays deleted');
}

/** Identifies a volume's writer. Epochs restart when an ID is reused, hence `createdUs`. */
export type Holder = Pick<VolumeHead, 'id' | 'createdUs' | 'epoch'>;

export const isHeldBy = (head: Holder, { createdUs, epoch }: Holder): boolean =>
  head.createdUs === createdUs && head.epoch === epoch;

/** `changeHead` for the holder. Fails with `denied` if the volume was reopened since. */
export function changeOwnHead(
  tables: Tables,
  holder: Holder,
  change: (head: VolumeHead) => VolumeHead,
  heldSinceUs?: number,
): Promise<VolumeHead> {
  const changeIfHeld = (head: VolumeHead) => {
    if (!isHeldBy(head, holder)) throw lostVolume(holder.id, holder.epoch, head.epoch);
    return change(head);
  };
  return changeHead(tables, holder.id, changeIfHeld, heldSinceUs);
}

/**
 * Reports a missing blob as `denied` after a takeover: the new holder may have deleted the blob.
 */
export async function checkNotTakenOver(
  tables: Tables,
  holder: Holder,
  error: unknown,
): Promise<void> {
  if (!isFailure(error, 'corrupt') && !isFailure(error, 'missing')) return;
  const head = await findHead(tables, holder.id);
  if (head === undefined) throw missingVolume(holder.id);
  if (!isHeldBy(head, holder)) throw lostVolume(holder.id, holder.epoch, head.epoch);
}

/** Fails with `missing` if the ID has been reused for another volume. */
export function changeThisHead(
  tables: Tables,
  { id, createdUs }: Pick<VolumeHead, 'id' | 'createdUs'>,
  change: (head: VolumeHead) => VolumeHead,
): Promise<VolumeHead> {
  return changeHead(tables, id, (head) => {
    if (head.createdUs !== createdUs) throw missingVolume(id);
    return change(head);
  });
}

export function readOnlyVolume(volumeId: string): Failure {
  const message = 'The volume is read-only. Clone it to get a writable copy';
  return new Failure('conflict', 'volume-sealed', message, { facts: { volumeId } });
}

export function lostVolume(volumeId: string, epoch: number, newer: number): Failure {
  const message = 'Another gateway has taken over the volume. Attach it again';
  return new Failure('denied', 'fenced', message, { facts: { volumeId, epoch, newer } });
}

/**
 * Only a newer epoch ends an open volume. Other refusals, such as for a stale ring, are retried.
 */
export const isFenced = ({ code }: Failure): boolean => code === 'fenced';
