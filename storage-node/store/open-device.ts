/**
 * Opens a device: identity, index (which locks the folder against other processes), log, recovery of what the index
 * has not seen, blob files, and then the background upkeep.
 */

import {
  type Clock,
  crc32c,
  type Disk,
  type Failure,
  Gate,
  joinPath,
  type Logger,
  type Metrics,
  type Random,
  trackJob,
} from '#common';
import { DirectWrites } from '../blobs/direct-writes.ts';
import type { ReadCache } from '../blobs/read-cache.ts';
import { ReadMemory } from '../blobs/read-memory.ts';
import type { Slots } from '../blobs/slots.ts';
import { DeviceFeed } from '../index/change-feed.ts';
import type { IndexPlace } from '../index/index-store.ts';
import { cleanKey, formatKey, indexFormat } from '../index/keys.ts';
import { type IndexSite, levelIndex } from '../index/level-index.ts';
import { Log } from '../log/log.ts';
import { RecordHeads } from '../log/record-heads.ts';
import type { StorageNodeSettings } from '../settings.ts';
import { Blobs } from './blobs/blobs.ts';
import { RecordBatcher } from './blobs/record-batcher.ts';
import { Committer } from './committer.ts';
import { Compaction } from './compaction.ts';
import type { DeviceParts } from './device-parts.ts';
import { type DeviceStore, DiskDevice } from './device-store.ts';
import { Fences } from './fences.ts';
import { Forgetting } from './forgetting.ts';
import { Holdings } from './holdings.ts';
import { DeviceFormat, type DeviceIdentity, ensureIdentity } from './identity.ts';
import { FileGuard } from './lost-files/file-guard.ts';
import { checkLog, markLostLog } from './lost-files/lost-log.ts';
import { StraySlots } from './lost-files/stray-slots.ts';
import { checkpoint, type OpenedIndex, openIndex } from './open-index.ts';
import { findNextSlot, openSlots } from './open-slots.ts';
import { recount } from './recount.ts';
import { type Recovered, recover } from './recovery.ts';
import { RefillMark } from './refill-mark.ts';
import { type OpeningWatch, ReindexingDevice } from './reindexing-device.ts';
import type { ReplayParts } from './replay.ts';
import { Registers } from './rows/registers.ts';
import { RowCache } from './rows/row-cache.ts';
import { RowContents } from './rows/row-contents.ts';
import { RowReader } from './rows/row-reader.ts';
import { Rows } from './rows/rows.ts';
import { ScanPacer } from './rows/scan-pacer.ts';
import { Scrub } from './scrub.ts';
import { Space } from './space.ts';
import { Surveys } from './survey.ts';
import type { Turns } from './turns.ts';

/** Open blob files of a store that is given no share. */
const unsharedFilesMax = 128;
/** Opening one again costs little beside the read that follows. */
const openLogFilesMax = 64;

export interface OpenDeviceOptions extends OpeningWatch {
  readonly folder: string;
  readonly settings: StorageNodeSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
  /** Refuse the folder when it belongs to another device or cluster; an empty folder takes these. */
  readonly deviceId?: string;
  readonly clusterId?: string;
  /** The disk that was last in this device's place; a folder with another mark is refused. */
  readonly mark?: string;
  /** What an empty folder is marked with. */
  readonly newMark?: string;
  /** An empty folder stands in the place of one that was filled: it answers no reader until it is refilled. */
  readonly replaced?: boolean;
  /** Others hold copies of all that is here: when it finds out that it has forgotten something, it answers no reader until it is refilled. A function where that can change. */
  readonly hasPeers?: boolean | (() => boolean);
  /** Where the index is kept; LevelDB in the folder unless told otherwise. */
  readonly index?: IndexPlace;
  readonly indexSite?: IndexSite | undefined;
  /** Shared by the stores that a thread has on one disk. */
  readonly turns?: Turns | undefined;
  /** Shared by the stores of a thread. */
  readonly readCache?: ReadCache | undefined;
  /** How many blob files the process's limit on descriptors allows this store now. It may keep half as many log files open. */
  readonly openFilesShare?: (() => number) | undefined;
}

export async function openDevice(options: OpenDeviceOptions): Promise<DeviceStore> {
  let device: ReindexingDevice | undefined;
  let early: string | undefined;
  const onIndexDamage = (reason: string) => {
    if (device === undefined) early = reason;
    else device.damaged(reason);
  };
  const { clock, disk, folder, log: logger, hasPeers: peers = false } = options;
  const hasPeers = typeof peers === 'function' ? peers : () => peers;
  const open = (wipesIndex: boolean, watch: OpeningWatch) => {
    const onLoss = (loss: Failure) =>
      device?.lost(loss, async (identity) => {
        if (guard.isLogLost() && hasPeers()) await markLostLog(disk, folder, identity);
      });
    const guard: FileGuard = new FileGuard({ disk, folder, onLoss });
    return openOnce({
      ...options,
      ...watch,
      wipesIndex,
      onIndexDamage,
      guard,
      hasPeers: hasPeers(),
    });
  };
  device = new ReindexingDevice({ open, clock, logger }, await open(false, {}));
  if (early !== undefined) device.damaged(early);
  return device;
}

interface OpenOnceOptions extends OpenDeviceOptions {
  /** Throw the index away first. */
  readonly wipesIndex: boolean;
  readonly guard: FileGuard;
  readonly hasPeers: boolean;
  readonly onIndexDamage: (reason: string) => void;
}

async function openOnce(options: OpenOnceOptions): Promise<DiskDevice> {
  const { disk, folder, settings, random, onIndexDamage } = options;
  await disk.makeDirectory(folder);
  const expected = {
    ...(options.deviceId === undefined ? {} : { device: options.deviceId }),
    ...(options.clusterId === undefined ? {} : { cluster: options.clusterId }),
    ...(options.mark === undefined ? {} : { mark: options.mark }),
  };
  const refill = await RefillMark.open(disk, folder, options.replaced === true);
  const logFolder = joinPath(folder, 'log');
  const hasLog = await disk.exists(logFolder);
  const identity = await ensureIdentity(disk, folder, {
    expected,
    random,
    newMark: options.newMark,
  });
  const storage =
    options.index ??
    levelIndex(disk, joinPath(folder, 'index'), {
      cacheBytes: settings.indexCacheBytes,
      writeBufferBytes: settings.indexWriteBufferBytes,
      onDamage: onIndexDamage,
      site: options.indexSite,
      tablesMax: settings.indexTablesMax,
    });
  if (options.replaced === true && !hasLog && !refill.active) await refill.begin();
  const opened = await openIndex(storage, {
    logger: options.log,
    wipesIndex: options.wipesIndex,
    batchEntries: settings.indexBatchEntries,
    hasLog,
  });
  const share = () => options.openFilesShare?.() ?? unsharedFilesMax;
  let log: Log | undefined;
  try {
    log = await Log.open({
      disk: options.guard.disk,
      folder: logFolder,
      deviceId: identity.device,
      fileBytes: settings.logFileBytes,
      aheadBytes: settings.logAheadBytes,
      isDirect: settings.directLog,
      openMax: () => Math.min(openLogFilesMax, Math.ceil(share() / 2)),
    });
    const parts = { identity, opened, log, refill };
    if ((await checkLog(parts, options)) === 'matches') return await assemble(options, parts);
  } catch (error) {
    // The first failure is the one to report.
    await Promise.allSettled([log?.close()]);
    await opened.index.close();
    throw error;
  }
  await opened.index.close();
  return openOnce({ ...options, wipesIndex: true });
}

interface Opened {
  readonly identity: DeviceIdentity;
  readonly opened: OpenedIndex;
  readonly log: Log;
  readonly refill: RefillMark;
}

const liveFractionOfFull = 0.95;
const tailDeadBytesMin = 4096;

/** What the head checksums of this device's records begin with. */
export function seedOf(identity: DeviceIdentity): number {
  return crc32c(Buffer.from(`pileus device ${identity.device}`));
}

async function assemble(options: OpenOnceOptions, from: Opened): Promise<DiskDevice> {
  const { settings, disk, clock, folder, guard } = options;
  const { opened, log, identity, refill } = from;
  const { index, ledger } = opened;
  const space = new Space({ disk, clock, folder, reserveBytes: settings.reserveBytes });
  await space.refresh();
  const seed = seedOf(identity);
  const onIndexDamage = () => {
    // Should the process end before it is rebuilt. Failing to note it is no worse than not having met it; the entry stays refused.
    index.apply(new Map([[formatKey, undefined]])).catch(() => {});
    options.onIndexDamage('an entry failed its checksum');
  };
  const cache = new RowCache(settings.rowCacheBytes);
  const feed = await DeviceFeed.open(index, () => log.position);
  const registers = new Registers({ index, ledger, cache, feed, onIndexDamage });
  let slots: Slots | undefined;
  const onSlotFreed = (slot: number, bytes: number) => {
    // Before the slots are opened nothing needs telling: they look at what the index names.
    slots?.release({ slot, bytes }, space.state === 'ok').catch((error: unknown) => {
      options.log.warn({ err: error, slot }, 'a blob file could not be removed');
    });
  };
  const cacheMax = settings.blobCacheMax;
  const holdings = new Holdings({ index, ledger, onIndexDamage, onSlotFreed, cacheMax });
  const fences = new Fences(index, ledger);
  const committer = new Committer({
    log,
    index,
    ledger,
    seed,
    groupBytesMax: settings.groupBytesMax,
    waitingBytesMax: settings.waitingBytesMax,
    nextGroup: opened.link.group + 1,
    nextBatch: opened.batch + 1,
    onOutcome: (failure) => space.note(failure),
  });
  const unlisted = await matchFiles(from);
  const recovered = await replayLog(options, from, { committer, registers, holdings, fences });
  await log.resume(recovered.end);
  const isClean = opened.clean !== undefined && recovered.records === 0;
  slots = await openSlots(
    {
      disk: guard.disk,
      folder: joinPath(folder, 'blobs'),
      batch: 8,
      onNextSlot: (nextSlot) => {
        ledger.nextSlot = nextSlot;
      },
      freeMax: settings.freeSlotsMax,
      freeBytesMax: settings.freeSlotBytesMax,
      openMax: () =>
        Math.min(settings.openBlobFilesMax, options.openFilesShare?.() ?? unsharedFilesMax),
    },
    index,
    { clean: isClean ? opened.clean : undefined, batch: opened.batch },
  );
  const isRight = !opened.isMiscounted || (await correct(opened, committer, options.log));
  if (!isRight) onIndexDamage();
  await index.apply(
    new Map([
      [formatKey, isRight ? indexFormat : undefined],
      [cleanKey, undefined],
    ]),
  );
  const { blobFileBytes } = ledger.counters;
  const strays = new StraySlots({ index, slots, blobFileBytes, onIndexDamage });
  const heads = new RecordHeads(log, seed);
  const { diskCallsMax, scansMax, waitingMax } = settings;
  const readMemory = new ReadMemory(settings.readBufferBytes);
  // A gate of their own, so that they do not queue behind large blob writes.
  const rowReads = new Gate({ name: 'row-reads', inFlightMax: diskCallsMax, waitingMax });
  const rows = new Rows({
    logger: options.log,
    reader: new RowReader(log, rowReads),
    readMemory,
    registers,
    committer,
    log,
    heads,
    fences,
    cachedBodyBytesMax: settings.cachedBodyBytesMax,
  });
  const gate = new Gate({ name: 'disk', inFlightMax: diskCallsMax, waitingMax });
  const scans = new Gate({ name: 'scans', inFlightMax: scansMax, waitingMax });
  const blobs = new Blobs({
    logger: options.log,
    batcher: new RecordBatcher(options.clock, settings.diskCallsMax),
    holdings,
    fences,
    committer,
    log,
    heads,
    slots,
    gate,
    direct: new DirectWrites(settings.directBytesMin),
    readMemory,
    readCache: options.readCache,
    folder,
    ownFileBytesMin: settings.ownFileBytesMin,
    gatherBytes: settings.gatherBytes,
  });
  const forgetting = new Forgetting({ registers, committer, fences, rows });
  const compaction = new Compaction({
    log,
    index,
    ledger,
    committer,
    rows,
    blobs,
    fences,
    forgetting,
    seed,
    clock,
    logger: options.log,
    // The less room there is, the smaller a gain is worth the work.
    liveFractionMax: () => {
      const { compactBelowFraction: least } = settings;
      return least + Math.max(0, liveFractionOfFull - least) * space.pressure;
    },
    // Ending it is worth the work when that would at least double the free space.
    tailDeadBytesMin: () =>
      Math.max(settings.logFileBytes / 256, tailDeadBytesMin, space.freeBytes),
  });
  for (const number of unlisted) compaction.renew(number);
  const scrub = new Scrub({
    index,
    log,
    ledger,
    seed,
    rows,
    blobs,
    fences,
    committer,
    heads,
    slots,
    logger: options.log,
    hasPeers: options.hasPeers,
    onIndexDamage,
    onDeadDamage: (file) => compaction.renew(file),
  });
  const refilled = () => refill.end();
  const contents = new RowContents(log, gate);
  const surveys = new Surveys({
    index,
    scans,
    contents,
    feed,
    scrub,
    forgetting,
    onIndexDamage,
    refilled,
  });
  const stores = { index, log, ledger, committer, slots, strays, space, scans };
  const parts: DeviceParts = {
    ...stores,
    pacer: new ScanPacer({ clock, pauseMsMax: settings.scanPauseMsMax, scansMax, waitingMax }),
    rows,
    blobs,
    fences,
    compaction,
    identity,
    format: new DeviceFormat(disk, folder, identity),
    surveys,
    feed,
    refill,
    guard,
  };
  guard.watchFolder();
  const { log: logger, metrics, onIndexDamage: onDamage } = options;
  return new DiskDevice(parts, {
    folder,
    settings,
    clock,
    logger,
    metrics,
    turns: options.turns,
    onIndexDamage: onDamage,
  });
}

async function replayLog(
  options: OpenOnceOptions,
  { opened, log, identity, refill }: Opened,
  { committer, ...parts }: ReplayParts & { readonly committer: Committer },
): Promise<Recovered> {
  const { index, ledger, link } = opened;
  const { folder, settings, log: logger } = options;
  const isNew = opened.batch === 0;
  // An index that is being rebuilt is valid as far as it has come, so a restart continues it.
  if (isNew && !opened.isMiscounted) await index.apply(new Map([[formatKey, indexFormat]]));
  ledger.nextSlot = isNew ? 1 : await findNextSlot(index);
  let hasGap = false;
  const job = trackJob(logger, { name: 'index rebuild', subject: folder });
  const recovered = await recover(
    {
      log,
      logger,
      parts,
      seed: seedOf(identity),
      lastGroup: link.group,
      apply: (replayed, reached, group) => committer.applyReplayed(replayed, reached, group),
      fileBytes: settings.logFileBytes,
      checkpointBytes: settings.checkpointBytes,
      checkpoint: () => checkpoint(index, committer.lastBatch),
      onGap: async () => {
        if (options.hasPeers && !hasGap) await refill.begin();
        hasGap = true;
      },
      onSlot: (slot) => {
        if (ledger.nextSlot !== undefined) ledger.nextSlot = Math.max(ledger.nextSlot, slot + 1);
      },
      onProgress: (progress) => {
        job.report({ done: progress.doneBytes, total: progress.totalBytes, unit: 'bytes' });
        options.onProgress?.(progress);
      },
      signal: options.signal,
    },
    link,
  ).finally(() => job.close());
  const { records } = recovered;
  if (records > 0) logger.info({ folder, records }, 'replayed the log into the index');
  return recovered;
}

/** False when the index has to be rebuilt. */
async function correct(
  { index, ledger }: OpenedIndex,
  committer: Committer,
  logger: Logger,
): Promise<boolean> {
  logger.info({}, 'recounting the index statistics of an earlier version');
  const counted = await recount(index, ledger);
  if (counted === undefined) return false;
  await committer.note(counted);
  // The new format must not survive a power loss that takes what it stands for.
  await index.flush();
  return true;
}

/**
 * Gives sealed files their sizes from the ledger, and drops ledger entries without a file. Returns the files that compaction had struck from the
 * ledger but not yet unlinked.
 */
async function matchFiles({ opened, log }: Opened): Promise<number[]> {
  const { ledger, link } = opened;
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
