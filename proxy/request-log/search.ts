/** Searches one stream of a machine's request log, a page at a time and in either direction. */
import type { Clock } from '#common';
import { type Block, type RequestRecord, type RequestStream, recordsIn, textOf } from './blocks.ts';
import { matcherOf, mayMatch, type RequestFilter } from './filter.ts';
import { type ListedFile, listLogFiles, readBlocks, type StreamFolder } from './read-files.ts';

export interface LogPosition {
  /** The `startMs` of a file. */
  readonly file: number;
  readonly offset: number;
}

export interface RequestQuery {
  readonly stream: RequestStream;
  readonly filter: RequestFilter;
  readonly isBackward?: boolean | undefined;
  /** By default the end from which the search starts. */
  readonly from?: LogPosition | undefined;
  /** A page ends with the block that reaches this limit, or earlier if the records are large. */
  readonly limit: number;
}

export interface RequestPage {
  /** Oldest first. A page may be empty although it is not the last. */
  readonly records: readonly RequestRecord[];
  readonly next: LogPosition;
  readonly isLast: boolean;
  /** The records that were not written, in the part of the log that was searched. */
  readonly dropped: number;
  /** On a first page: the time of the stream's oldest record, if it has one. */
  readonly oldestMs?: number | undefined;
  /** On the first page of a backward search: where new records will be. */
  readonly end?: LogPosition | undefined;
}

type Parts = Omit<StreamFolder, 'stream'> & { readonly clock: Clock };

/** A search rests as long as it has worked, so that requests come first. */
const sliceMs = 5;
/**
 * In bytes of JSON. One record of a bulk request can have megabytes, and compress to almost
 * nothing.
 */
const readBytesMax = 64 * 1024 * 1024;
const foundBytesMax = 4 * 1024 * 1024;
const beginning: LogPosition = { file: 0, offset: 0 };

/** A page has the records of at most one file. */
export async function searchRequests(parts: Parts, query: RequestQuery): Promise<RequestPage> {
  const { disk } = parts;
  const { from, isBackward = false } = query;
  const all = await listLogFiles({ ...parts, stream: query.stream });
  const [file, following] = filesLeft(all, query);
  const oldestMs = from === undefined ? await findOldestMs(parts, all) : undefined;
  if (file === undefined)
    return { records: [], next: from ?? beginning, isLast: true, dropped: 0, oldestMs };
  const offset = from?.file === file.startMs ? from.offset : undefined;
  const range = offset === undefined ? {} : isBackward ? { to: offset } : { from: offset };
  const blocks = await readBlocks(disk, file.path, range);
  const end = { file: file.startMs, offset: blocks.at(-1)?.end ?? offset ?? 0 };
  const { stoppedAt, ...found } = await scan(parts, isBackward ? blocks.reverse() : blocks, query);
  const page = { ...found, oldestMs, end: isBackward && from === undefined ? end : undefined };
  if (stoppedAt !== undefined) {
    const next = { file: file.startMs, offset: isBackward ? stoppedAt.start : stoppedAt.end };
    return { ...page, next, isLast: false };
  }
  if (following === undefined) return { ...page, next: end, isLast: true };
  const next = { file: following.startMs, offset: isBackward ? Number.MAX_SAFE_INTEGER : 0 };
  return { ...page, next, isLast: false };
}

/**
 * The remaining files, in the order of the search. A file's records are older than the next file.
 */
function filesLeft(all: readonly ListedFile[], { from, isBackward, filter }: RequestQuery) {
  const { sinceMs = 0 } = filter;
  const recent = all.filter((_, at) => (all[at + 1]?.startMs ?? sinceMs) >= sinceMs);
  if (isBackward !== true) return recent.filter(({ startMs }) => startMs >= (from?.file ?? 0));
  return recent.filter(({ startMs }) => startMs <= (from?.file ?? startMs)).reverse();
}

async function findOldestMs({ disk }: Parts, files: readonly ListedFile[]) {
  for (const { path } of files) {
    const [block] = await readBlocks(disk, path, {});
    if (block !== undefined) return block.firstMs;
  }
  return undefined;
}

async function scan({ clock }: Parts, blocks: readonly Block[], { filter, limit }: RequestQuery) {
  const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = filter;
  const matches = matcherOf(filter);
  const records: RequestRecord[] = [];
  let [dropped, readBytes, foundBytes] = [0, 0, 0];
  let stoppedAt: Block | undefined;
  let restedMs = clock.monotonicMs();
  for (const block of blocks) {
    if (block.lastMs < sinceMs || block.firstMs > untilMs) continue;
    dropped += block.dropped;
    const json = textOf(block);
    const found = mayMatch(json, filter) ? recordsIn(json).filter(matches) : [];
    records.push(...found);
    readBytes += json.length;
    if (found.length > 0) foundBytes += json.length;
    if (records.length >= limit || readBytes >= readBytesMax || foundBytes >= foundBytesMax) {
      stoppedAt = block;
      break;
    }
    if (clock.monotonicMs() - restedMs < sliceMs) continue;
    await clock.sleep(sliceMs);
    restedMs = clock.monotonicMs();
  }
  return { records: records.sort(byTime), dropped, stoppedAt };
}

export const byTime = (one: { time: string }, other: { time: string }): number =>
  Number(one.time > other.time) - Number(one.time < other.time);
