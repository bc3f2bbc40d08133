/**
 * Replays the log into the index, from the index's last position.
 *
 * 1. Every file but the last was synced before its successor existed. A checksum failure there is
 *    corruption, and the row or blob is quarantined.
 * 2. In the last file only the last group can be torn, since each group waits for the previous
 *    sync. The log ends at that group's first failure, and earlier failures are corruption.
 * 3. Records are applied with the same code as normal writes, a thousand per index batch.
 * 4. A long replay makes checkpoints, so that a restart resumes it. A gap is recorded before the
 *    index passes it.
 * 5. A read error among the records ends the replay. The error may pass, whereas a record that the
 *    replay has skipped is lost for good.
 */

import { directBlockBytes, Failure, type Logger } from '#common';
import { refusalOf } from '../failures.ts';
import type { ReadableFile } from '../index/level-files.ts';
import { checkLogHeader, type Log, type LogPosition, logHeaderBytes } from '../log/log.ts';
import { matches, recordTypes } from '../log/record.ts';
import { type LogItem, walkLog } from '../log/walk-log.ts';
import { type BadSectors, isDiskError } from './bad-sectors.ts';
import { decodeDescriptor } from './blobs/blob-state.ts';
import type { Replayed } from './committer.ts';
import { effectsOf, type ReplayedRecord, type ReplayParts } from './replay.ts';
import { isBodyIndexed } from './rows/row-entry.ts';
import type { RowContent } from './rows/row-records.ts';
import { SalvagedFile } from './salvaged-file.ts';

interface LogFile {
  readonly number: number;
  readonly file: Pick<ReadableFile, 'read'>;
}

/** The total is an estimate, since files are not opened in advance. */
export interface ReplayProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface RecoveryOptions {
  readonly log: Log;
  readonly badSectors: BadSectors;
  readonly parts: ReplayParts;
  readonly seed: number;
  readonly logger: Logger;
  readonly lastGroup: number;
  readonly apply: (
    replayed: readonly Replayed[],
    reached: LogPosition,
    group: number,
  ) => Promise<void>;
  readonly fileBytes: number;
  readonly checkpointBytes: number;
  readonly checkpoint: () => Promise<void>;
  /** Called for an unreadable region, which held unknown records. */
  readonly onGap: () => Promise<void>;
  readonly onSlot: (slot: number) => void;
  readonly onProgress: (progress: ReplayProgress) => void;
  readonly signal: AbortSignal | undefined;
}

export interface Recovered {
  readonly end: number;
  readonly records: number;
  /** The last file has a bad sector, and must get no further records. */
  readonly isLastBad: boolean;
}

export type WalkedRecord = Extract<LogItem, { kind: 'record' }>;

/** A record's metadata and body. A part that fails its checksum is undefined. */
export function partsOf(record: WalkedRecord): RowContent {
  const { head, bytes } = record;
  const bodyAt = head.headBytes + head.metaLength;
  const meta = bytes.subarray(head.headBytes, bodyAt);
  const body = bytes.subarray(bodyAt, bodyAt + head.bodyLength);
  const metaIsGood = meta.length === head.metaLength && matches(meta, head.metaCrc);
  const bodyIsGood = body.length === head.bodyLength && matches(body, head.bodyCrc);
  return { meta: metaIsGood ? meta : undefined, body: bodyIsGood ? body : undefined };
}

/** Expects the sizes of the files before `from` to be set, and sets the others. */
export async function recover(options: RecoveryOptions, from: LogPosition): Promise<Recovered> {
  const { log, fileBytes } = options;
  let filesLeft = 0;
  for (const _ of log.numbers(from.file)) filesLeft++;
  let [records, end, group, uncheckedBytes] = [0, 0, options.lastGroup, 0];
  let isLastBad = false;
  for (const number of log.numbers(from.file)) {
    const pinned = log.pin(number);
    if (pinned === undefined) continue;
    const file = { number, file: withRemedy(pinned.file, options.badSectors) };
    // Only for the bytes outside the replayed range.
    const salvaged = new SalvagedFile(pinned.file, options.badSectors);
    const isLast = --filesLeft === 0;
    try {
      const size = await pinned.file.size();
      log.setSize(number, size);
      const totalBytes = log.sizeBytes + filesLeft * fileBytes;
      const onOffset = (offset: number) =>
        options.onProgress({ doneBytes: log.sizeBytes - size + offset, totalBytes });
      const start = number === from.file ? Math.max(from.offset, logHeaderBytes) : logHeaderBytes;
      onOffset(Math.min(start, size));
      const isHeaderWritten = await hasHeader(salvaged);
      if (!isLast) end = size;
      else if (size < logHeaderBytes) end = 0;
      else {
        end = await endOfLast(options, file, { from: start, end: size }, group);
        // Records behind a blank header show that the header was damaged, not left unwritten.
        if (end === logHeaderBytes && !isHeaderWritten) end = 0;
      }
      const replayed = await replayFile(options, file, { from: start, end, group, onOffset });
      records += replayed.records;
      group = replayed.lastGroup;
      uncheckedBytes += size - start;
      // The next write repeats the last partial block, which the replay may not have read.
      if (isLast && end % directBlockBytes > 0 && !options.badSectors.hasCopies())
        await salvaged.read(Buffer.alloc(1), end - 1);
      isLastBad = salvaged.hasBadBlocks && end > 0;
    } finally {
      await log.unpin(pinned);
    }
    // The last file may not be synced yet.
    if (isLast || uncheckedBytes < options.checkpointBytes) continue;
    await options.checkpoint();
    uncheckedBytes = 0;
  }
  options.onProgress({ doneBytes: log.sizeBytes, totalBytes: log.sizeBytes });
  return { end, records, isLastBad };
}

function checkNotAborted({ signal }: RecoveryOptions): void {
  if (signal?.aborted === true) throw refusalOf('closed');
}

function withRemedy(file: ReadableFile, badSectors: BadSectors): LogFile['file'] {
  const explain = (cause: unknown): never => {
    if (!isDiskError(cause) || badSectors.hasCopies()) throw cause;
    const message = `The log file ${file.path} cannot be read, and its records have no other replica. Check the disk and start again. If a sector stays bad, run \`pileus down\` and replace the file with a copy made by ddrescue, which loses only the records in that sector`;
    throw new Failure('unreachable', 'disk-error', message, { cause, facts: { path: file.path } });
  };
  return { read: (...values) => file.read(...values).catch(explain) };
}

async function hasHeader(file: ReadableFile): Promise<boolean> {
  const header = Buffer.alloc(logHeaderBytes);
  const got = await file.read(header, 0);
  checkLogHeader(header.subarray(0, got), file.path);
  return got === logHeaderBytes && header.some((byte) => byte !== 0);
}

/** Rule 2: the offset at which the last group first fails, or the end of the last record. */
async function endOfLast(
  options: RecoveryOptions,
  file: LogFile,
  range: { readonly from: number; readonly end: number },
  groupBefore: number,
): Promise<number> {
  let end = range.from;
  let group = groupBefore;
  let gapAt: number | undefined;
  /** The first failure in the newest group so far. */
  let failedAt: number | undefined;
  for await (const entry of walkLog(file.file, range, options.seed)) {
    checkNotAborted(options);
    if (entry.kind === 'gap') {
      gapAt = entry.offset;
      continue;
    }
    const { head, offset } = entry;
    if (head.group > group) {
      failedAt = undefined;
      // The gap belongs to this group unless this is the group's first record.
      if (gapAt !== undefined && head.ordinal > 0) failedAt = gapAt;
      group = head.group;
    } else if (gapAt !== undefined) failedAt ??= gapAt;
    gapAt = undefined;
    const { meta, body } = partsOf(entry);
    end = offset + head.length;
    // Missing padding counts too: the next record would start at an unaligned offset.
    if (meta === undefined || body === undefined || end > range.end) failedAt ??= offset;
  }
  return failedAt ?? end;
}

/**
 * Earlier versions could seal a file with trailing zeroes if the disk filled during a zero-fill.
 * Such a gap held no record, which would have left some nonzero bytes.
 */
async function isZero(
  { file }: LogFile,
  gap: { readonly offset: number; readonly length: number },
): Promise<boolean> {
  const chunk = Buffer.allocUnsafe(Math.min(gap.length, 1024 * 1024));
  for (let at = gap.offset; at < gap.offset + gap.length; at += chunk.length) {
    const got = await file.read(chunk, at);
    if (chunk.subarray(0, got).some((byte) => byte !== 0)) return false;
  }
  return true;
}

const batchRecords = 1000;
/** Log bytes per batch. Bounds its memory, and the work that an interruption loses. */
const batchBytes = 4 * 1024 * 1024;

interface ReplayRange {
  readonly from: number;
  readonly end: number;
  /** The last group before the range. */
  readonly group: number;
  readonly onOffset: (offset: number) => void;
}

async function replayFile(
  options: RecoveryOptions,
  file: LogFile,
  range: ReplayRange,
): Promise<{ records: number; lastGroup: number }> {
  let [records, lastGroup, applied] = [0, range.group, range.from];
  const batch: (ReplayedRecord & { readonly offset: number })[] = [];
  const apply = async (offset: number) => {
    const pending = batch.splice(0);
    const effects = await effectsOf(options.parts, pending);
    const replayed = pending.flatMap(({ offset }, at) => {
      const effect = effects[at];
      return effect === undefined ? [] : [{ effect, place: { file: file.number, offset } }];
    });
    await options.apply(replayed, { file: file.number, offset }, lastGroup);
    applied = offset;
    range.onOffset(offset);
  };
  for await (const entry of walkLog(file.file, range, options.seed)) {
    checkNotAborted(options);
    if (entry.kind === 'gap') {
      if (entry.offset + entry.length === range.end && (await isZero(file, entry))) continue;
      const facts = { file: file.number, offset: entry.offset, bytes: entry.length };
      options.logger.error(facts, 'part of the device log is unreadable');
      await options.onGap();
      continue;
    }
    const { head, offset } = entry;
    const { meta, body } = partsOf(entry);
    if (head.type === recordTypes.blobFile && meta !== undefined)
      options.onSlot(decodeDescriptor(meta)?.slot ?? 0);
    // The walk reuses its memory.
    batch.push({
      head,
      meta: meta && Buffer.from(meta),
      bodyIsGood: body !== undefined,
      body: body && isBodyIndexed(head.table, body.length) ? Buffer.from(body) : undefined,
      offset,
    });
    records++;
    lastGroup = Math.max(lastGroup, head.group);
    const end = offset + head.length;
    if (batch.length >= batchRecords || end - applied >= batchBytes) await apply(end);
  }
  // Even without a record, since compaction sees only the files in the ledger.
  if (range.end > applied) await apply(range.end);
  return { records, lastGroup };
}
