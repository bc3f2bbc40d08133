/** Keeps an upload from being replaced by an identical content that cannot be read back. */

import { isFailure } from '#common';
import { findRow, updateRows } from '#core/state';
import type { ImageCore } from '../core.ts';
import type { ContentRow } from '../tables.ts';
import { containerMark, duplicatesIn, hasObject } from './contents.ts';

/** The client has sent its data and is waiting, and proxies commonly give up after a minute. */
const readBackMs = 30_000;

export async function excludeUnfitDuplicates(
  core: ImageCore,
  { owner, sha512 }: { readonly owner: string | null; readonly sha512: string },
  renewLease: () => Promise<void> | undefined,
): Promise<void> {
  const untilMs = core.clock.monotonicMs() + readBackMs;
  const drain = async (runs: AsyncIterable<unknown>) => {
    for await (const _ of runs) {
      if (core.clock.monotonicMs() > untilMs) return false;
      await renewLease();
    }
    return true;
  };
  const duplicates = await duplicatesIn(core.db, owner, [sha512, containerMark + sha512])
    .selectAll()
    .execute();
  for (const content of duplicates) {
    if (await isFit(core, content, { sha512, drain })) continue;
    // Its volume may have replaced its object during the read.
    const { id } = content;
    const later = await findRow(core.db, 'image_content', { id });
    if (later === undefined) continue;
    if (later.source !== content.source && (await isFit(core, later, { sha512, drain }))) continue;
    // After a database restore, the operation recognizes the finished volume by this hash.
    if (later.volume_state === 'wanted' && !(await hasObject(core, id))) continue;
    await updateRows(core.db, 'image_content', { id }, { sha512: null });
  }
}

interface ReadBack {
  readonly sha512: string;
  /** False if the time has run out. */
  readonly drain: (runs: AsyncIterable<unknown>) => Promise<boolean>;
}

/** Reads both the file and the disk that was converted from it. */
async function isFit(
  core: ImageCore,
  { id, size, source, volume_state }: ContentRow,
  { sha512, drain }: ReadBack,
): Promise<boolean> {
  try {
    const hasDisk = source !== null || volume_state === 'made';
    const disk = hasDisk ? await core.volumes?.open(id, { uncached: true }) : undefined;
    // Up to release 0.5.0, the clone of an encrypted volume had a hash.
    if (disk?.needsKey === true) return false;
    const file = source !== null && disk !== undefined ? disk : await core.store.open(id);
    let found = '';
    const hashed = core.digests.of(file.read(0, size ?? 0), ['sha512'], (digests) => {
      found = digests.sha512;
    });
    if (!(await drain(hashed)) || found !== sha512) return false;
    return disk === undefined || source !== null || (await drain(disk.readSparse()));
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    core.log.warn({ err: error, contentId: id }, 'could not read back an identical image');
    return false;
  }
}
