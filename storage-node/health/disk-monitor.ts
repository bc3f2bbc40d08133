/**
 * Monitors the disks of a process from its main thread. Each step:
 *
 * 1. samples the counters of all threads, once a second;
 * 2. probes the unhealthy disks, or all disks while one is suspect;
 * 3. updates each disk's health (`disk-verdict.ts`);
 * 4. takes unhealthy disks out of service as far as quorums allow, unresponsive ones first.
 */
import { type Clock, type Disk, type Logger, onGrid, type Timer } from '#common';
import { type DeviceStatus, type DiskStatus, isHardDisk } from '#wire';
import { DiskMeasurements } from './disk-measurements.ts';
import { DiskVerdict, type HealthSettings } from './disk-verdict.ts';
import { type SharedDisk, tickMs } from './shared-disk.ts';

export type DiskDetails = Pick<DiskStatus, 'mountPoint' | 'fileSystem' | 'blockDevice' | 'drives'>;

export interface MonitoredDisk {
  readonly shared: SharedDisk;
  /** Used for probes, which are measured like the stores' calls. */
  readonly disk: Disk;
  facts(): DiskDetails;
}

export interface MonitoredDevice {
  /** The device's ID in the ring. */
  readonly id: number;
  readonly name: string;
  readonly folder: string;
}

export interface Quorums {
  /** Whether every partition of `devices` keeps a quorum without them and without `lost`. */
  survive(devices: readonly number[], lost: readonly number[]): boolean;
  /** The cluster's devices that cannot serve now. Undefined while unknown. */
  findUnusable(): readonly number[] | undefined;
}

export interface DiskMonitorParts {
  readonly settings: HealthSettings;
  readonly poolSize: number;
  readonly quorums: Quorums;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Entry extends MonitoredDisk {
  readonly devices: Set<MonitoredDevice>;
  readonly signs: DiskMeasurements;
  readonly verdict: DiskVerdict;
  sinceUs: number;
}

const calmStepMs = 500;
/**
 * The interval of steps while no disk transfers anything. A transfer, a wait or an error in the
 * main thread ends the pause early.
 */
const restStepMs = 30_000;
const sampleMs = 1000;
/** This many disks can hang and still leave a share of the thread pool to the others. */
const hungDisksMax = 5;
const soleShare = 3 / 4;
const callsMin = 2;

export class DiskMonitor {
  private readonly parts: DiskMonitorParts;
  private readonly entries = new Map<SharedDisk, Entry>();
  private timer: Timer | undefined;
  private isResting = false;
  private sampledMs = 0;
  private probedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: DiskMonitorParts) {
    this.parts = parts;
  }

  /** Returns a function that stops monitoring the device. */
  add(disk: MonitoredDisk, device: MonitoredDevice): () => void {
    const { clock, settings } = this.parts;
    const { shared } = disk;
    let entry = this.entries.get(shared);
    if (entry === undefined) {
      const signs = new DiskMeasurements(shared, clock);
      const verdict = new DiskVerdict(shared, signs, settings);
      entry = { ...disk, devices: new Set(), signs, verdict, sinceUs: clock.nowUs() };
      shared.publish('healthy', false);
      shared.onUse = () => this.wake();
      this.entries.set(shared, entry);
    }
    const { devices } = entry;
    devices.add(device);
    this.sharePool();
    this.timer ??= clock.after(calmStepMs, () => this.step());
    return () => {
      if (devices.delete(device) && devices.size === 0) this.entries.delete(shared);
    };
  }

  describe(shared: SharedDisk): Pick<DeviceStatus, 'disk' | 'notice'> {
    const entry = this.entries.get(shared);
    if (entry === undefined) return {};
    const { signs, verdict, sinceUs } = entry;
    const { health, timeouts } = verdict;
    const { isSetAside } = shared;
    const latencyMs = Math.max(signs.latencyMs, health === 'hung' ? shared.waitedMs : 0);
    const counts = { latencyUs: Math.round(latencyMs * 1000), ioErrors: signs.ioErrors, timeouts };
    const disk = { health, sinceUs, isSetAside, ...counts, ...entry.facts() };
    return isSetAside ? { disk, notice: noticeOf(disk) } : { disk };
  }

  /** Even a single disk leaves threads for the data folder, DNS lookups and cryptography. */
  private sharePool(): void {
    const { size } = this.entries;
    const share = size === 1 ? soleShare : 1 / (Math.min(size, hungDisksMax) + 1);
    const callsMax = Math.max(callsMin, Math.floor(this.parts.poolSize * share));
    for (const shared of this.entries.keys()) shared.limitCalls(callsMax);
  }

  private wake(): void {
    if (!this.isResting) return;
    this.isResting = false;
    this.timer?.cancel();
    this.timer = this.parts.clock.after(0, () => this.step());
  }

  private step(): void {
    const { clock } = this.parts;
    const nowMs = clock.monotonicMs();
    const all = [...this.entries.values()];
    // Drives are identified in the background.
    for (const entry of all) entry.shared.isHardDisk = isHardDisk(entry.facts());
    if (nowMs - this.sampledMs >= sampleMs) {
      this.sampledMs = nowMs;
      for (const { signs } of all) signs.sample();
    }
    const isAnySuspect = all.some(({ verdict }) => verdict.isSuspect);
    this.probe(isAnySuspect ? all : all.filter(isUnhealthy), nowMs);
    for (const entry of all) {
      const others = all.filter((one) => one !== entry).map(({ verdict }) => verdict);
      if (entry.verdict.update(others, nowMs)) entry.sinceUs = clock.nowUs();
    }
    const aside = this.chooseAside(all);
    for (const entry of all) this.publish(entry, aside.has(entry));
    this.isResting = !isAnySuspect && all.every(isAtRest);
    const pauseMs = this.isResting ? restStepMs : calmStepMs;
    const delayMs = isAnySuspect ? tickMs : onGrid(clock, pauseMs);
    this.timer = all.length === 0 ? undefined : clock.after(delayMs, () => this.step());
  }

  private probe(entries: readonly Entry[], nowMs: number): void {
    if (entries.length === 0 || nowMs - this.probedMs < this.parts.settings.diskHungMs / 4) return;
    this.probedMs = nowMs;
    for (const { signs, disk, devices } of entries) {
      const [device] = devices;
      if (device !== undefined) void signs.probe(disk, device.folder);
    }
  }

  private chooseAside(all: readonly Entry[]): Set<Entry> {
    const { quorums } = this.parts;
    const aside = new Set<Entry>();
    const unhealthy = all.filter(isUnhealthy);
    if (unhealthy.length === all.length) return aside;
    const dead = unhealthy.filter(({ verdict }) => !verdict.isResponsive);
    const responsive = unhealthy.filter(({ verdict }) => verdict.isResponsive);
    // Disks that are already set aside come first, so that the choice is stable.
    const inOrder = (entries: Entry[]) =>
      entries.sort((a, b) => Number(b.shared.isSetAside) - Number(a.shared.isSetAside));
    for (const entry of inOrder(dead))
      if (quorums.survive(idsOf([entry]), idsOf(aside))) aside.add(entry);
    // A disk that still responds may hold the replica that a quorum needs.
    const unusable = responsive.length === 0 ? [] : quorums.findUnusable();
    const own = idsOf(responsive);
    const others = (unusable ?? []).filter((id) => !own.includes(id));
    for (const entry of inOrder(responsive)) {
      if (unusable === undefined && entry.verdict.health === 'slow') continue;
      const lost = [...others, ...idsOf(dead), ...idsOf(aside)];
      if (quorums.survive(idsOf([entry]), lost)) aside.add(entry);
    }
    return aside;
  }

  private publish(entry: Entry, isSetAside: boolean): void {
    const { shared, verdict, devices } = entry;
    const { health } = verdict;
    if (health === shared.health && isSetAside === shared.isSetAside) return;
    shared.publish(health, isSetAside);
    const { log } = this.parts;
    const { disk, notice } = this.describe(shared);
    const facts = { device: [...devices].map(({ name }) => name).join(', '), disk };
    if (health === 'healthy') log.info(facts, 'the disk is healthy again');
    else if (isSetAside) log.error(facts, `the device is set aside: ${notice}`);
    else log.error(facts, `the disk is ${health}, and stays in service for the sake of quorums`);
  }
}

const isUnhealthy = ({ verdict }: Entry): boolean => verdict.health !== 'healthy';

const isAtRest = (entry: Entry): boolean =>
  !isUnhealthy(entry) && entry.shared.waitedMs === 0 && entry.signs.isUnused;

const idsOf = (entries: Iterable<Entry>): number[] =>
  [...entries].flatMap(({ devices }) => [...devices].map(({ id }) => id));

function noticeOf({ health, sinceUs, mountPoint, blockDevice, drives }: DiskStatus): string {
  const serials = drives.flatMap(({ serial }) => serial ?? []).join(', ');
  const names = [blockDevice, mountPoint && `at ${mountPoint}`, serials && `(serial ${serials})`];
  const disk = ['its disk', ...names.filter(Boolean)].join(' ');
  const since = new Date(sinceUs / 1000).toISOString();
  return `${disk} has been ${health} since ${since}, and returns to service when it recovers. Remedy: check the kernel log and the disk's connection, and replace the disk if this lasts or recurs (docs/operator/disks.md)`;
}
