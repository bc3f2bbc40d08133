/** Verifies a whole blob file, header included, in one sequential read that bypasses caches. */
import { alignedPool, type DiskFile, giveBack } from '#common';
import { longReadBytes } from '#wire';
import { wholeBlocks } from '../log/group-buffer.ts';
import { blockBytes, blocksMatch } from './block-sums.ts';

export interface ExpectedBlob {
  readonly header: Buffer;
  readonly length: number;
  readonly table: Buffer;
}

export async function isIntact(file: DiskFile, blob: ExpectedBlob): Promise<boolean> {
  const { header, length, table } = blob;
  const memory = alignedPool.take(header.length + wholeBlocks(Math.min(length, longReadBytes)));
  try {
    for (let at = 0; at === 0 || at < length; at += longReadBytes) {
      const lead = at === 0 ? header.length : 0;
      const end = lead + Math.min(longReadBytes, length - at);
      const target = memory.subarray(0, wholeBlocks(end));
      if ((await file.read(target, header.length + at - lead, { isDirect: true })) < end)
        return false;
      if (at === 0 && !header.equals(memory.subarray(0, lead))) return false;
      if (!blocksMatch(table, at / blockBytes, memory.subarray(lead, end))) return false;
    }
    return true;
  } finally {
    giveBack(memory);
  }
}
