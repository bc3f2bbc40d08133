/**
 * The marker of a store that has skipped an unreadable part of its log, and has no other replica to
 * refill it (docs/formats/device-slices.md). Nothing else shows that loss, since the lost records
 * are unknown. The marker stays until the operator deletes it.
 */
import { dirname } from 'node:path';
import { type Disk, joinPath, replaceWhole } from '#common';

const [newName, seenName] = ['log-gap', 'log-gap-seen'];
const text = 'Part of the log was unreadable, and its records are lost.\n';

export interface LogGap {
  readonly path: string;
  /** The gateway has not yet suspected the volumes that were open. */
  readonly isNew: boolean;
}

export const markLogGap = (disk: Disk, store: string): Promise<void> =>
  replaceWhole(disk, joinPath(store, newName), Buffer.from(text));

export async function listLogGaps(disk: Disk, device: string): Promise<LogGap[]> {
  const stores = joinPath(device, 'stores');
  const others = (await disk.exists(stores)) ? await disk.list(stores) : [];
  const gaps: LogGap[] = [];
  for (const store of [device, ...others.map(({ name }) => joinPath(stores, name))])
    for (const name of [newName, seenName]) {
      const path = joinPath(store, name);
      if (await disk.exists(path)) gaps.push({ path, isNew: name === newName });
    }
  return gaps;
}

export async function markLogGapSeen(disk: Disk, { path }: LogGap): Promise<void> {
  await disk.rename(path, joinPath(dirname(path), seenName));
  await disk.syncDirectory(dirname(path));
}
