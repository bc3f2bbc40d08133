/** Opens and validates the index. An invalid index is deleted, so that log replay rebuilds it. */

import { isFailure, type Logger } from '#common';
import { BufferedIndex } from '../index/buffered-index.ts';
import type { IndexStorage, IndexStore } from '../index/index-store.ts';
import {
  chainKey,
  chainNumber,
  checkpointKey,
  cleanKey,
  formatKey,
  indexFormat,
  miscountedFormat,
} from '../index/keys.ts';
import { pagesOf } from '../index/pages.ts';
import type { Log } from '../log/log.ts';
import {
  type ChainEntry,
  decodeChainEntry,
  emptyCounters,
  encodeChainEntry,
  Ledger,
} from './ledger.ts';

export interface OpenedIndex {
  readonly index: BufferedIndex;
  readonly ledger: Ledger;
  /** The last batch in the index, and its log position. */
  readonly batch: number;
  readonly link: ChainEntry;
  /** The record of a clean close, if any. */
  readonly clean: string | undefined;
  readonly isMiscounted: boolean;
}

const noLink: ChainEntry = { file: 0, offset: 0, group: 0, ...emptyCounters() };

export interface IndexOptions {
  readonly logger: Logger;
  readonly wipesIndex: boolean;
  /** If the device has a log, an empty index is a lost one. */
  readonly hasLog: boolean;
  readonly batchEntries: number;
}

export async function openIndex(
  storage: IndexStorage,
  { logger, wipesIndex, hasLog, batchEntries }: IndexOptions,
): Promise<OpenedIndex> {
  const open = async () => new BufferedIndex(await storage.open(), batchEntries);
  const wipeAndBegin = async () => {
    await storage.wipe();
    return begin(await open(), logger);
  };
  if (wipesIndex) return wipeAndBegin();
  try {
    const index = await open();
    const valid = await validate(index, logger);
    if (valid !== undefined) return valid;
    await index.close();
    if (hasLog) logger.warn({}, 'the index is missing or incomplete; rebuilding it from the log');
  } catch (error) {
    if (!isFailure(error, 'corrupt')) throw error;
    logger.error({ err: error }, 'the index is damaged; rebuilding it from the log');
  }
  return wipeAndBegin();
}

async function begin(index: BufferedIndex, logger: Logger): Promise<OpenedIndex> {
  index.filterKeys(0, logger);
  await index.apply(
    new Map([[checkpointKey, `0 ${encodeChainEntry(noLink, noLink.group, noLink)}`]]),
  );
  return {
    index,
    ledger: new Ledger(),
    batch: 0,
    link: noLink,
    clean: undefined,
    isMiscounted: false,
  };
}

/** The index is valid if its batch numbers since the checkpoint are consecutive. */
async function validate(index: BufferedIndex, logger: Logger): Promise<OpenedIndex | undefined> {
  const [checkpoint, format, clean] = await index.lookUp([checkpointKey, formatKey, cleanKey]);
  const isMiscounted = format === miscountedFormat;
  if ((format !== indexFormat && !isMiscounted) || checkpoint === undefined) return undefined;
  const space = checkpoint.indexOf(' ');
  let batch = Number(checkpoint.slice(0, space));
  const text = checkpoint.slice(space + 1);
  // A checkpoint's last chain entry is never deleted. If it is missing, so is earlier data.
  const [lastLink] = await index.lookUp([chainKey(batch)]);
  if (batch > 0 && lastLink !== text) return undefined;
  let link = decodeChainEntry(text);
  for (;;) {
    const range = { from: chainKey(batch), afterFrom: true, until: 'o', limit: 10_000 };
    const { entries } = await index.scan(range);
    for (const [name, text] of entries) {
      if (chainNumber(name) !== batch + 1) return undefined;
      batch++;
      link = decodeChainEntry(text);
    }
    if (entries.length === 0) break;
  }
  const ledger = await readLedger(index, link);
  index.filterKeys(link.rows + link.blobs, logger);
  return { index, ledger, batch, link, clean, isMiscounted };
}

async function readLedger(index: IndexStore, link: ChainEntry): Promise<Ledger> {
  const ledger = new Ledger();
  const { rows, blobs, blobFileBytes, promises, quarantined } = link;
  ledger.start({ rows, blobs, blobFileBytes, promises, quarantined });
  for await (const page of pagesOf(index, { from: 'f', until: 'g' }))
    for (const [name, text] of page) ledger.readFile(Number.parseInt(name.slice(1), 16), text);
  return ledger;
}

/** Makes all batches up to `batch` durable, and then deletes their chain entries. */
export async function checkpoint(index: IndexStore, batch: number): Promise<void> {
  const [link] = await index.lookUp([chainKey(batch)]);
  if (link === undefined) return;
  await index.flush();
  await index.apply(new Map([[checkpointKey, `${batch} ${link}`]]));
  await cutChain(index, batch);
}

/** Keeps the last entry, to detect a crash that kept the deletions but lost the checkpoint. */
async function cutChain(index: IndexStore, batch: number): Promise<void> {
  for (;;) {
    const range = { from: 'n', until: chainKey(batch), limit: 1000 };
    const { entries } = await index.scan(range);
    if (entries.length === 0) return;
    await index.apply(new Map(entries.map(([name]) => [name, undefined])));
  }
}

/**
 * Sets the sizes of sealed files from the ledger, and drops ledger entries without a file. Returns
 * the files that compaction had removed from the ledger but not yet unlinked.
 */
export async function matchFiles({ ledger, link }: OpenedIndex, log: Log): Promise<number[]> {
  const unlisted: number[] = [];
  for (const number of log.numbers()) {
    if (number >= link.file) break;
    const end = ledger.find(number)?.end;
    if (end === undefined) unlisted.push(number);
    log.setSize(number, end ?? (await log.measure(number)));
  }
  for (const number of ledger.files.numbers()) if (!log.has(number)) ledger.forget(number);
  return unlisted;
}
