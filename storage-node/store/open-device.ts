/** Opens a store: identity, index (which locks the folder), log replay, blob files, workers. */

import { basename } from 'node:path';
import {
  type Clock,
  type Disk,
  type DiskSpace,
  type Failure,
  Gate,
  joinPath,
  type Logger,
  type Metrics,
  type Random,
  trackJob,
  type WorkObservers,
} from '#common';
import { DirectWrites } from '../blobs/direct-writes.ts';
import type { ReadCache } from '../blobs/read-cache.ts';
import { ReadMemory } from '../blobs/read-memory.ts';
import type { Slots } from '../blobs/slots.ts';
import { DeviceFeed } from '../index/change-feed.ts';
import type { IndexStorage } from '../index/index-store.ts';
import { cleanKey, formatKey, indexFormat } from '../index/keys.ts';
import { type IndexLocator, levelIndex } from '../index/level-index.ts';
import { Log } from '../log/log.ts';
import { RecordHeads } from '../log/record-heads.ts';
import type { StorageNodeSettings } from '../settings.ts';
import { accountOf, type SpaceAccount } from '../space/account.ts';
import { Ballast, pieceBytes, releaseBallast } from '../space/ballast.ts';
import { regainSpace } from '../space/regain-space.ts';
import { isDiskFull, Space } from '../space/space.ts';
import type { BackgroundPacer } from './background-pacer.ts';
import { BadSectors } from './bad-sectors.ts';
import { BlobStates } from './blob-states.ts';
import { Blobs } from './blobs/blobs.ts';
import { RecordBatcher } from './blobs/record-batcher.ts';
import { Committer } from './committer.ts';
import { Compaction } from './compaction/compaction.ts';
import type { DeviceParts } from './device-parts.ts';
import { DeviceScans } from './device-scans.ts';
import { type DeviceStore, DiskDevice } from './device-store.ts';
import { Fences } from './fences.ts';
import { DeviceFormat, type DeviceIdentity, ensureIdentity, seedOf } from './identity.ts';
import { FileGuard } from './lost-files/file-guard.ts';
import { markLogGap } from './lost-files/log-gaps.ts';
import { checkLog, markLostLog } from './lost-files/lost-log.ts';
import { StraySlots } from './lost-files/stray-slots.ts';
import { checkpoint, matchFiles, type OpenedIndex, openIndex } from './open-index.ts';
import { findNextSlot, openSlots } from './open-slots.ts';
import { recount } from './recount.ts';
import { type Recovered, recover } from './recovery.ts';
import { RefillMark } from './refill-mark.ts';
import { type OpeningWatch, ReindexingDevice } from './reindexing-device.ts';
import type { ReplayParts } from './replay.ts';
import { RowPurger } from './row-purger.ts';
import { Registers } from './rows/registers.ts';
import { RowCache } from './rows/row-cache.ts';
import { RowContents } from './rows/row-contents.ts';
import { RowReader } from './rows/row-reader.ts';
import { Rows } from './rows/rows.ts';
import { ScanPacer } from './rows/scan-pacer.ts';
import { SalvagedFile } from './salvaged-file.ts';
import { Scrub } from './scrub.ts';

/** The limit on open blob files without `openFilesShare`. */
const unsharedFilesMax = 128;
/** Reopening a log file is cheap compared with the read that follows. */
const openLogFilesMax = 64;
/** A store's deleted blob files take at most about this share of the file system. */
const spareShare = 1 / 64;
const logFilesOfDisk = 256;
const logFileMebibytesMin = 16;

export interface OpenDeviceOptions extends OpeningWatch {
  readonly folder: string;
  readonly settings: StorageNodeSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly metrics: Metrics;
  /** A folder of another device or cluster is rejected. An empty folder gets these IDs. */
  readonly deviceId?: string;
  readonly clusterId?: string;
  /** The mark of the device's current disk. A folder with another mark is rejected. */
  readonly mark?: string;
  readonly newMark?: string;
  /** An empty folder replaces a used device, and serves no reads until it is refilled. */
  readonly replaced?: boolean;
  /** With other replicas, a store that detects lost data serves no reads until refilled. */
  readonly hasPeers?: boolean | (() => boolean);
  /** Whether peers have every record, unlike while the first is filled. Defaults to `hasPeers`. */
  readonly hasCopies?: () => boolean;
  /** Defaults to LevelDB in the store's folder. */
  readonly index?: IndexStorage | undefined;
  readonly indexSite?: IndexLocator | undefined;
  /** Shared by the stores that a thread has on one disk. */
  readonly backgroundPacer?: BackgroundPacer | undefined;
  /** Shared by all stores on one file system. By default, by those with the same `disk`. */
  readonly account?: SpaceAccount;
  readonly isHardDisk?: () => boolean;
  /** The folder of the store's device. Without it, the store has no ballast. */
  readonly deviceFolder?: string;
  /** The store runs outside the main thread. */
  readonly isInWorker?: boolean;
  /** Shared by the stores of a thread. */
  readonly readCache?: ReadCache | undefined;
  /** This store's share of descriptors for blob files. It may open half as many log files. */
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
    return openWithBallast({ ...options, ...watch, wipesIndex, onIndexDamage, guard, hasPeers });
  };
  // The first store opens while the others are closed.
  if (options.deviceFolder === folder && (await disk.exists(folder)))
    await regainSpace(disk, folder);
  device = new ReindexingDevice({ open, clock, logger }, await open(false, {}));
  if (early !== undefined) device.damaged(early);
  return device;
}

interface OpenOnceOptions extends OpenDeviceOptions {
  readonly wipesIndex: boolean;
  readonly guard: FileGuard;
  /** A ring change can lower or raise the number of replicas while the store is open. */
  readonly hasPeers: () => boolean;
  readonly onIndexDamage: (reason: string) => void;
}

/** An interrupted replay resumes, so each attempt gets further. */
async function openWithBallast(options: OpenOnceOptions): Promise<DiskDevice> {
  const { disk, deviceFolder } = options;
  for (let bytes = pieceBytes; ; bytes *= 2) {
    try {
      return await openOnce(options);
    } catch (error) {
      if (!isDiskFull(error) || deviceFolder === undefined) throw error;
      if (!(await releaseBallast(disk, deviceFolder, bytes))) throw error;
    }
  }
}

/** Compaction needs many files to choose from, and cannot choose the tails. */
function logFileBytesOn({ totalBytes }: DiskSpace, { logFileBytes }: StorageNodeSettings): number {
  const mebibytes = Math.max(
    logFileMebibytesMin,
    Math.floor(totalBytes / logFilesOfDisk / 2 ** 20),
  );
  return Math.min(logFileBytes, mebibytes * 2 ** 20);
}

function spaceOf(options: OpenOnceOptions): Space {
  const { disk, clock, folder, random, deviceFolder: device, account = accountOf(disk) } = options;
  const ballast =
    device === undefined ? undefined : new Ballast({ disk, random, device, store: folder });
  const { reserveBytes } = options.settings;
  return new Space({ disk, clock, folder, reserveBytes, account, ballast });
}

async function openOnce(options: OpenOnceOptions): Promise<DiskDevice> {
  const { disk, folder, settings, random, onIndexDamage } = options;
  await disk.makeDirectory(folder);
  const space = spaceOf(options);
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
  const { log: logger, clock, hasCopies = options.hasPeers } = options;
  const badSectors = new BadSectors({ disk, logFolder, logger, clock, hasCopies });
  const storage =
    options.index ??
    levelIndex(disk, joinPath(folder, 'index'), {
      cacheBytes: settings.indexCacheBytes,
      writeBufferBytes: settings.indexWriteBufferBytes,
      onDamage: onIndexDamage,
      site: options.indexSite,
      tablesMax: settings.indexTablesMax,
      freeSpace: () => space.releaseBallast(),
      isAlone: !hasCopies(),
      wrapFile: (file) => new SalvagedFile(file, badSectors),
    });
  if (options.replaced === true && !hasLog && !refill.active) await refill.begin();
  const opened = await openIndex(storage, {
    logger,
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
      fileBytes: logFileBytesOn(await disk.space(folder), settings),
      aheadBytes: settings.logAheadBytes,
      isSpaceShort: () => space.freeBytes === 0,
      isDirect: settings.directLog,
      openMax: () => Math.min(openLogFilesMax, Math.ceil(share() / 2)),
    });
    const parts = { identity, opened, log, refill, space, badSectors };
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
  readonly space: Space;
  readonly badSectors: BadSectors;
}

async function assemble(options: OpenOnceOptions, from: Opened): Promise<DiskDevice> {
  const { settings, disk, clock, folder, guard } = options;
  const { opened, log, identity, refill, space, badSectors } = from;
  const { index, ledger } = opened;
  await space.refresh();
  const seed = seedOf(identity);
  const onIndexDamage = () => {
    // Invalidate the index in case of a crash before the rebuild. If this fails, the entry still
    // fails its checksum.
    index.apply(new Map([[formatKey, undefined]])).catch(() => {});
    options.onIndexDamage('an entry failed its checksum');
  };
  const cache = new RowCache(settings.rowCacheBytes);
  const feed = await DeviceFeed.open(index, () => log.position);
  const registers = new Registers({ index, ledger, cache, feed, onIndexDamage });
  let slots: Slots | undefined;
  const onSlotFreed = (slot: number, bytes: number) => {
    // During replay `slots` is not open yet. The stray scan removes those files later.
    const mayKeep = space.pressure === 0 && (slots?.freeBytes ?? 0) < space.totalBytes * spareShare;
    slots?.release({ slot, bytes }, mayKeep).catch((error: unknown) => {
      options.log.warn({ err: error, slot }, 'a blob file could not be removed');
    });
  };
  const cacheMax = settings.blobCacheMax;
  const blobStates = new BlobStates({ index, ledger, onIndexDamage, onSlotFreed, cacheMax });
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
  const unlisted = await matchFiles(opened, log);
  const recovered = await replayLog(options, from, { committer, registers, blobStates, fences });
  await log.resume(recovered.end);
  if (recovered.isLastBad) log.leave(log.tailNumber);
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
  // A separate gate, so that row reads do not queue behind large blob writes.
  const rowReads = new Gate({ name: 'row-reads', inFlightMax: diskCallsMax, waitingMax });
  const rows = new Rows({
    badSectors,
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
    badSectors,
    logger: options.log,
    isHardDisk: options.isHardDisk ?? (() => false),
    freeBytes: () => space.freeBytes,
    batcher: new RecordBatcher(options.clock, settings.diskCallsMax),
    blobStates,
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
  const purger = new RowPurger({ registers, committer, fences, rows, clock: options.clock });
  const compaction = new Compaction({
    log,
    index,
    ledger,
    committer,
    rows,
    blobs,
    fences,
    purger,
    seed,
    clock,
    logger: options.log,
    registers,
    blobStates,
    space,
    compactBelowFraction: settings.compactBelowFraction,
    logFileBytes: settings.logFileBytes,
  });
  for (const number of unlisted) compaction.renew(number);
  const scrub = new Scrub({
    badSectors,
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
    onIndexDamage,
    onDeadDamage: (file) => compaction.renew(file),
  });
  const contents = new RowContents(log, gate);
  const deviceScans = new DeviceScans({
    badSectors,
    index,
    quarantinedCount: () => ledger.counters.quarantined,
    scans,
    surveys: new Gate({ name: 'surveys', inFlightMax: scansMax, waitingMax }),
    contents,
    feed,
    scrub,
    purger,
    onIndexDamage,
    refill,
  });
  const stores = { index, log, ledger, committer, slots, strays, space, scans, badSectors };
  const parts: DeviceParts = {
    ...stores,
    pacer: new ScanPacer({ clock, pauseMsMax: settings.scanPauseMsMax, scansMax, waitingMax }),
    rows,
    blobs,
    fences,
    compaction,
    identity,
    format: new DeviceFormat(disk, folder, identity),
    deviceScans,
    feed,
    refill,
    guard,
  };
  guard.watchFolder();
  const { log: logger, metrics, onIndexDamage: onDamage } = options;
  return new DiskDevice(parts, {
    name: basename(options.deviceFolder ?? folder),
    folder,
    settings,
    clock,
    logger,
    observers: options.observers,
    metrics,
    backgroundPacer: options.backgroundPacer,
    isInWorker: options.isInWorker,
    onIndexDamage: onDamage,
  });
}

async function replayLog(
  options: OpenOnceOptions,
  { opened, log, identity, refill, badSectors }: Opened,
  { committer, ...parts }: ReplayParts & { readonly committer: Committer },
): Promise<Recovered> {
  const { index, ledger, link } = opened;
  const { disk, folder, settings, log: logger } = options;
  const isNew = opened.batch === 0;
  // A partly rebuilt index is valid up to its log position, so a restart resumes it.
  if (isNew && !opened.isMiscounted) await index.apply(new Map([[formatKey, indexFormat]]));
  ledger.nextSlot = isNew ? 1 : await findNextSlot(index);
  let hasGap = false;
  const job = trackJob(options.observers, { name: 'index rebuild', subject: folder });
  const recovered = await recover(
    {
      log,
      badSectors,
      logger,
      parts,
      seed: seedOf(identity),
      lastGroup: link.group,
      apply: (replayed, reached, group) => committer.applyReplayed(replayed, reached, group),
      fileBytes: settings.logFileBytes,
      checkpointBytes: settings.checkpointBytes,
      checkpoint: () => checkpoint(index, committer.lastBatch),
      onGap: async () => {
        if (!hasGap) await (options.hasPeers() ? refill.begin() : markLogGap(disk, folder));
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

/** Recounts the statistics. False if the index must be rebuilt. */
async function correct(
  { index, ledger }: OpenedIndex,
  committer: Committer,
  logger: Logger,
): Promise<boolean> {
  logger.info({}, 'recounting the index statistics of an earlier version');
  const counted = await recount(index, ledger);
  if (counted === undefined) return false;
  await committer.note(counted);
  // The new format marker must not become durable before the recount.
  await index.flush();
  return true;
}
