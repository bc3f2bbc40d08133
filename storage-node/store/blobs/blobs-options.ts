/** What a store's blob operations depend on. */
import type { Gate, Logger } from '#common';
import type { DirectWrites } from '../../blobs/direct-writes.ts';
import type { ReadCache } from '../../blobs/read-cache.ts';
import type { ReadMemory } from '../../blobs/read-memory.ts';
import type { Slots } from '../../blobs/slots.ts';
import type { Log } from '../../log/log.ts';
import type { RecordHeads } from '../../log/record-heads.ts';
import type { BadSectors } from '../bad-sectors.ts';
import type { BlobStates } from '../blob-states.ts';
import type { Committer } from '../committer.ts';
import type { Fences } from '../fences.ts';
import type { RecordBatcher } from './record-batcher.ts';

export interface BlobsOptions {
  readonly blobStates: BlobStates;
  readonly fences: Fences;
  readonly committer: Committer;
  readonly log: Log;
  readonly logger: Logger;
  readonly heads: RecordHeads;
  readonly slots: Slots;
  readonly badSectors: BadSectors;
  readonly direct: DirectWrites;
  readonly gate: Gate;
  readonly isHardDisk: () => boolean;
  readonly freeBytes: () => number;
  readonly batcher: RecordBatcher;
  readonly readMemory: ReadMemory;
  readonly readCache: ReadCache | undefined;
  /** Distinguishes this store's entries in the shared read cache. */
  readonly folder: string;
  readonly ownFileBytesMin: number;
  readonly gatherBytes: number;
}
