/** What compaction does with one record of each type: ask whether it is live, and copy it. */
import type { Logger } from '#common';
import type { IndexStore } from '../../index/index-store.ts';
import type { Log, LogPosition } from '../../log/log.ts';
import { type RecordHead, recordTypes } from '../../log/record.ts';
import type { BlobStates } from '../blob-states.ts';
import type { Blobs } from '../blobs/blobs.ts';
import type { Committer } from '../committer.ts';
import type { Fences } from '../fences.ts';
import type { Ledger } from '../ledger.ts';
import { partsOf, type WalkedRecord } from '../recovery.ts';
import { blobKeyOf, namedOf } from '../replay.ts';
import type { RowPurger } from '../row-purger.ts';
import type { Registers } from '../rows/registers.ts';
import type { Rows } from '../rows/rows.ts';

/** The components that compaction and the scrub need to read and rewrite log records. */
export interface LogRecordParts {
  readonly log: Log;
  readonly index: IndexStore;
  readonly ledger: Ledger;
  readonly committer: Committer;
  readonly rows: Rows;
  readonly blobs: Blobs;
  readonly fences: Fences;
  readonly seed: number;
  readonly logger: Logger;
}

export interface LiveRecordParts extends LogRecordParts {
  readonly purger: RowPurger;
  readonly registers: Registers;
  readonly blobStates: BlobStates;
}

/** Blob tombstones and purge records are needed while an older record could hold their data. */
export const isTombstone = ({ type }: RecordHead): boolean =>
  type === recordTypes.blobDelete || type === recordTypes.rowForget;

/** As the ledger counts it, so a tombstone is live. */
export async function isLive(
  { registers, blobStates, fences }: LiveRecordParts,
  head: RecordHead,
  { file, offset }: LogPosition,
): Promise<boolean> {
  const isHere = (found: LogPosition | undefined) =>
    found?.file === file && found.offset === offset;
  switch (head.type) {
    case recordTypes.accept:
    case recordTypes.promise: {
      const at = namedOf(head);
      const part = head.type === recordTypes.accept ? 'row' : 'promise';
      return registers.decide('upkeep', at, () => isHere(registers.currentPastCache(at)[part]));
    }
    case recordTypes.blobInline:
    case recordTypes.blobFile: {
      const key = blobKeyOf(head);
      return blobStates.decide('upkeep', key, () => isHere(blobStates.current(key)));
    }
    case recordTypes.fence:
      return isHere(await fences.locate(head.partition));
    default:
      return isTombstone(head);
  }
}

export function copyIfLive(
  { rows, blobs, fences, purger, committer }: LiveRecordParts,
  file: number,
  record: WalkedRecord,
): Promise<void> | undefined {
  const { head, offset } = record;
  const position = { file, offset };
  switch (head.type) {
    case recordTypes.accept:
      return rows.copy(namedOf(head).key, position, partsOf(record));
    case recordTypes.promise:
      return rows.copyPromise(namedOf(head).key, position);
    case recordTypes.blobInline:
    case recordTypes.blobFile: {
      const bodyAt = head.headBytes + head.metaLength;
      const body = record.bytes.subarray(bodyAt, bodyAt + head.bodyLength);
      const isIntact = partsOf(record).body !== undefined;
      return blobs.copy(blobKeyOf(head), position, { body, isIntact });
    }
    case recordTypes.blobDelete:
      return blobs.copyTombstone(blobKeyOf(head));
    case recordTypes.fence:
      return fences.copy(head.partition, position, committer);
    case recordTypes.rowForget:
      return purger.carry(namedOf(head), head);
    default:
      return undefined;
  }
}
