/** The components and dependencies of an open store. */
import type { Clock, Gate, Logger, Metrics, WorkObservers } from '#common';
import type { Slots } from '../blobs/slots.ts';
import type { BufferedIndex } from '../index/buffered-index.ts';
import type { DeviceFeed } from '../index/change-feed.ts';
import type { Log } from '../log/log.ts';
import type { StorageNodeSettings } from '../settings.ts';
import type { Space } from '../space/space.ts';
import type { BackgroundPacer } from './background-pacer.ts';
import type { BadSectors } from './bad-sectors.ts';
import type { Blobs } from './blobs/blobs.ts';
import type { Committer } from './committer.ts';
import type { Compaction } from './compaction/compaction.ts';
import type { DeviceScans } from './device-scans.ts';
import type { Fences } from './fences.ts';
import type { DeviceFormat, DeviceIdentity } from './identity.ts';
import type { Ledger } from './ledger.ts';
import type { FileGuard } from './lost-files/file-guard.ts';
import type { StraySlots } from './lost-files/stray-slots.ts';
import type { RefillMark } from './refill-mark.ts';
import type { Rows } from './rows/rows.ts';
import type { ScanPacer } from './rows/scan-pacer.ts';

export interface DeviceParts {
  readonly index: BufferedIndex;
  readonly log: Log;
  readonly ledger: Ledger;
  readonly committer: Committer;
  readonly slots: Slots;
  readonly strays: StraySlots;
  readonly space: Space;
  readonly scans: Gate;
  readonly pacer: ScanPacer;
  readonly rows: Rows;
  readonly badSectors: BadSectors;
  readonly blobs: Blobs;
  readonly fences: Fences;
  readonly format: DeviceFormat;
  readonly compaction: Compaction;
  readonly deviceScans: DeviceScans;
  readonly feed: DeviceFeed;
  readonly refill: RefillMark;
  readonly guard: FileGuard;
  readonly identity: DeviceIdentity;
}

export interface DeviceDependencies {
  /** The name of the device, which is that of its folder. */
  readonly name: string;
  readonly folder: string;
  readonly settings: StorageNodeSettings;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly observers: WorkObservers;
  readonly metrics: Metrics;
  readonly backgroundPacer: BackgroundPacer | undefined;
  readonly isInWorker: boolean | undefined;
  readonly onIndexDamage: (reason: string) => void;
}
