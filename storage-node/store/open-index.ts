/** Opens the index and determines how much of it is valid. An invalid index is deleted and rebuilt. */
import { isFailure, type Logger } from '#common';
import { GatheredIndex } from '../index/gathered-index.ts';
import type { IndexPlace, IndexStore } from '../index/index-store.ts';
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
import { Ledger, type Link, readLink, writeLink } from './ledger.ts';

export interface OpenedIndex {
  readonly index: GatheredIndex;
  readonly ledger: Ledger;
  /** The last batch in it, and how far into the log that is. */
  readonly batch: number;
  readonly link: Link;
  /** What a clean close left. */
  readonly clean: string | undefined;
  /** What it counts may be wrong. */
  readonly isMiscounted: boolean;
}

const noLink: Link = {
  file: 0,
  offset: 0,
  group: 0,
  rows: 0,
  blobs: 0,
  blobFileBytes: 0,
  promises: 0,
  quarantined: 0,
};

export interface IndexOptions {
  readonly logger: Logger;
  /** Throw it away first. */
  readonly wipesIndex: boolean;
  /** The device has a log, so that an index without anything in it is one that was lost. */
  readonly hasLog: boolean;
  /** Entries that are gathered into one batch. */
  readonly batchEntries: number;
}

export async function openIndex(
  storage: IndexPlace,
  { logger, wipesIndex, hasLog, batchEntries }: IndexOptions,
): Promise<OpenedIndex> {
  const open = async () => new GatheredIndex(await storage.open(), batchEntries);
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

async function begin(index: GatheredIndex, logger: Logger): Promise<OpenedIndex> {
  index.filterKeys(0, logger);
  await index.apply(new Map([[checkpointKey, `0 ${writeLink(noLink, noLink.group, noLink)}`]]));
  return {
    index,
    ledger: new Ledger(),
    batch: 0,
    link: noLink,
    clean: undefined,
    isMiscounted: false,
  };
}

/** The index is whole when the numbers of its batches since the checkpoint have no gap. */
async function validate(index: GatheredIndex, logger: Logger): Promise<OpenedIndex | undefined> {
  const [checkpoint, format, clean] = await index.lookUp([checkpointKey, formatKey, cleanKey]);
  const isMiscounted = format === miscountedFormat;
  if ((format !== indexFormat && !isMiscounted) || checkpoint === undefined) return undefined;
  const space = checkpoint.indexOf(' ');
  let batch = Number(checkpoint.slice(0, space));
  const text = checkpoint.slice(space + 1);
  // The last link of a checkpoint stays. Where it is gone, so is what came before it.
  const [lastLink] = await index.lookUp([chainKey(batch)]);
  if (batch > 0 && lastLink !== text) return undefined;
  let link = readLink(text);
  for (;;) {
    const range = { from: chainKey(batch), afterFrom: true, until: 'o', limit: 10_000 };
    const { entries } = await index.scan(range);
    for (const [name, text] of entries) {
      if (chainNumber(name) !== batch + 1) return undefined;
      batch++;
      link = readLink(text);
    }
    if (entries.length === 0) break;
  }
  const ledger = await readLedger(index, link);
  index.filterKeys(link.rows + link.blobs, logger);
  return { index, ledger, batch, link, clean, isMiscounted };
}

async function readLedger(index: IndexStore, link: Link): Promise<Ledger> {
  const ledger = new Ledger();
  const { rows, blobs, blobFileBytes, promises, quarantined } = link;
  ledger.start({ rows, blobs, blobFileBytes, promises, quarantined });
  for await (const page of pagesOf(index, { from: 'f', until: 'g' }))
    for (const [name, text] of page) ledger.readFile(Number.parseInt(name.slice(1), 16), text);
  return ledger;
}

/** Makes everything up to `batch` believable without its chain, which is then cut. */
export async function checkpoint(index: IndexStore, batch: number): Promise<void> {
  const [link] = await index.lookUp([chainKey(batch)]);
  if (link === undefined) return;
  await index.flush();
  await index.apply(new Map([[checkpointKey, `${batch} ${link}`]]));
  await cutChain(index, batch);
}

/** The last link stays: without it, a cut that survived while its checkpoint did not would look like a short chain. */
async function cutChain(index: IndexStore, batch: number): Promise<void> {
  for (;;) {
    const range = { from: 'n', until: chainKey(batch), limit: 1000 };
    const { entries } = await index.scan(range);
    if (entries.length === 0) return;
    await index.apply(new Map(entries.map(([name]) => [name, undefined])));
  }
}
