/**
 * The index as the store sees it: an ordered map of text to text, derived from the log and so allowed to forget.
 * Keys are ordered by their UTF-8 bytes. A crash may lose batches, last ones first; the chain of batch numbers
 * (`keys.ts`) finds out when it lost any other.
 */
import { compareUtf8 } from '#common';

export interface IndexRange {
  /** Inclusive unless `afterFrom`. */
  readonly from: string;
  readonly afterFrom?: boolean;
  /** Exclusive unless `throughUntil`. */
  readonly until: string;
  readonly throughUntil?: boolean;
  readonly reverse?: boolean;
  readonly limit: number;
  /** Ends early once keys and values exceed about this much. */
  readonly bytesMax?: number;
  /** The values may be left empty. */
  readonly keysOnly?: boolean;
}

/** `shared`: so many units are known to be the same in the key and both ends. */
export function isInRange(key: string, range: IndexRange, shared = 0): boolean {
  const low = compareUtf8(key, range.from, shared);
  if (range.afterFrom === true ? low <= 0 : low < 0) return false;
  const high = compareUtf8(key, range.until, shared);
  return range.throughUntil === true ? high <= 0 : high < 0;
}

export type IndexEntry = readonly [key: string, value: string];

export interface IndexPage {
  /** Empty when they were taken on the way. */
  readonly entries: readonly IndexEntry[];
  readonly beside: string | undefined;
  /** It ended early because of `bytesMax`. */
  readonly cut: boolean;
}

export type TakeEntries = (entries: readonly IndexEntry[]) => void;

/** Values to put, or undefined to delete; applied whole or not at all. */
export type IndexBatch = ReadonlyMap<string, string | undefined>;

export interface FilesChecked {
  readonly done: number;
  readonly total: number;
}

export interface IndexStore {
  /** The memory that is worth spending to save lookups of absent keys. */
  readonly filterBytes: number;
  /** The values of the keys, in their order. */
  lookUp(keys: readonly string[]): Promise<readonly (string | undefined)[]>;
  /** Calls `send` once the requests that arrived together have named their keys. */
  whenGathered(send: () => void): void;
  /**
   * The entries of the range and, at the same instant, the value of `beside`. `take` is handed some at a time, so that the texts
   * of a long scan are garbage while they are still young.
   */
  scan(range: IndexRange, beside?: string, take?: TakeEntries): Promise<IndexPage>;
  apply(batch: IndexBatch): Promise<void>;
  /** After it, everything applied before survives a power loss. */
  flush(): Promise<void>;
  /** Reads what is on disk past the engine, a file to a step, and throws `corrupt` at the first that is bad; left out where nothing can rot. */
  checkFiles?(): AsyncGenerator<FilesChecked>;
  /** Reopens the index after a persistent engine error. */
  reopen(): Promise<void>;
  close(): Promise<void>;
}

/** Where an index is kept: how to open it and how to be rid of it. */
export interface IndexPlace {
  /** `corrupt` when what is there cannot be used, `conflict` device-in-use when another process has it. */
  open(): Promise<IndexStore>;
  wipe(): Promise<void>;
}
