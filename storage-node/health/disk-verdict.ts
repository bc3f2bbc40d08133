/**
 * Classifies a disk's health from its measurements and those of its machine's other disks. An
 * overloaded or paused machine delays all disks, so a delay counts only while the others are
 * prompt.
 */
import { type DiskHealth, spinUpMs } from '#wire';
import type { StorageNodeSettings } from '../settings.ts';
import type { DiskMeasurements, Sample } from './disk-measurements.ts';
import type { SharedDisk } from './shared-disk.ts';

export type HealthSettings = Pick<StorageNodeSettings, 'diskHungMs' | 'diskSlowMs'>;

/** One call that waits for this many `diskHungMs` marks the disk hung, even if others end. */
const stuckFactor = 15;
/**
 * Stalls use up the allowance of `spinUpMs`, which is regained at this share of the time between
 * stalls.
 */
const regainedShare = 1 / 4;
/** A busy hard disk seeks several times for one synced write. */
const hardDiskServiceFactor = 4;
/** A slow disk's latency is this multiple of the other disks' median. */
const slowFactor = 8;
const slowSamplesMin = 5;
/**
 * Errors per ten seconds. A few bad sectors leave a disk in service, so repair can rewrite them.
 */
const errorsMin = 10;
const errorShareMin = 0.1;

/** The minimum time that a disk stays unhealthy. Each relapse within an hour doubles it. */
const probationMsMin = 5_000;
const probationMsMax = 600_000;
const relapseWindowMs = 3_600_000;

export class DiskVerdict {
  health: DiskHealth = 'healthy';
  timeouts = 0;
  private readonly shared: SharedDisk;
  private readonly signs: DiskMeasurements;
  private readonly settings: HealthSettings;
  private changedMs = Number.NEGATIVE_INFINITY;
  private probationMs = 0;
  private allowanceMs = spinUpMs;
  private updatedMs = 0;

  constructor(shared: SharedDisk, signs: DiskMeasurements, settings: HealthSettings) {
    this.shared = shared;
    this.signs = signs;
    this.settings = settings;
  }

  get isLate(): boolean {
    return this.shared.waitedMs >= this.settings.diskHungMs / 5;
  }

  /** The disk may be unhealthy, so all disks need a probe. */
  get isSuspect(): boolean {
    if (this.health !== 'healthy') return false;
    const recent = this.signs.samples.slice(-3);
    return this.isLate || recent.some((one) => one.errors > 0 || this.isSlowSample(one));
  }

  get latencyMs(): number {
    return this.signs.latencyMs;
  }

  /** The disk could serve requests, though perhaps slowly. */
  get isResponsive(): boolean {
    if (this.health === 'healthy' || this.health === 'slow') return true;
    return !this.isLate && this.signs.probes.at(-1)?.hasFailed === false;
  }

  update(others: readonly DiskVerdict[], nowMs: number): boolean {
    const peers = others.filter(({ health }) => health === 'healthy');
    this.updateAllowance(peers, nowMs);
    const health = this.findFault(peers, nowMs) ?? this.withoutFault(peers, nowMs);
    if (health === this.health) return false;
    if (this.health === 'healthy') {
      const isRelapse = nowMs - this.changedMs < relapseWindowMs;
      this.probationMs = isRelapse
        ? Math.min(probationMsMax, 2 * this.probationMs)
        : probationMsMin;
    }
    if (health === 'hung') this.timeouts += 1;
    this.health = health;
    this.changedMs = nowMs;
    this.signs.reset();
    return true;
  }

  /** A disk that stalls at every call completes too few calls to be measured as slow. */
  private updateAllowance(peers: readonly DiskVerdict[], nowMs: number): void {
    const { diskHungMs } = this.settings;
    const elapsedMs = nowMs - this.updatedMs;
    const overMs = this.shared.stalledMs - diskHungMs;
    this.updatedMs = nowMs;
    if (overMs < 0)
      this.allowanceMs = Math.min(spinUpMs, this.allowanceMs + regainedShare * elapsedMs);
    else if (arePrompt(peers, nowMs, diskHungMs))
      this.allowanceMs = Math.max(0, this.allowanceMs - Math.min(elapsedMs, overMs));
  }

  private findFault(peers: readonly DiskVerdict[], nowMs: number): DiskHealth | undefined {
    const { diskHungMs } = this.settings;
    const { waitedMs, isHardDisk } = this.shared;
    const excusedMs = isHardDisk && this.health !== 'hung' && this.allowanceMs > 0 ? spinUpMs : 0;
    const stalledMs = this.shared.stalledMs - excusedMs;
    if (waitedMs - excusedMs >= stuckFactor * diskHungMs) return 'hung';
    const isStalled = stalledMs >= diskHungMs;
    if (isStalled && this.health === 'hung') return 'hung';
    if (isStalled && this.health !== 'slow' && arePrompt(peers, nowMs, diskHungMs)) return 'hung';
    if (this.isFailing) return 'failing';
    // A slow disk may stall at every call, and should not alternate between the two states.
    if (this.health === 'slow' && stalledMs >= 3 * diskHungMs) return 'hung';
    const isSlow = this.health === 'healthy' && this.isSlowerThan(peers);
    return isSlow && arePrompt(peers, nowMs, diskHungMs) ? 'slow' : undefined;
  }

  private withoutFault(peers: readonly DiskVerdict[], nowMs: number): DiskHealth {
    if (this.health === 'healthy' || this.isLate) return this.health;
    if (nowMs - this.changedMs < this.probationMs) return this.health;
    // On an overloaded machine all probes are late. Without peers, any response suffices.
    const ofPeers = medianLatencyMs(peers) ?? Number.POSITIVE_INFINITY;
    const limitMs = Math.max(this.settings.diskSlowMs, slowFactor * ofPeers) / 2;
    if (this.signs.probesWere((one) => !one.hasFailed && one.latencyMs < limitMs)) return 'healthy';
    const isSlow = this.signs.probesWere((one) => !one.hasFailed && one.latencyMs >= limitMs);
    return isSlow ? 'slow' : this.health;
  }

  private get isFailing(): boolean {
    const { samples } = this.signs;
    const errors = samples.reduce((sum, one) => sum + one.errors, 0);
    const calls = samples.reduce((sum, one) => sum + one.calls, errors);
    const areFrequent = errors >= errorsMin && errors >= calls * errorShareMin;
    return areFrequent || this.signs.probesWere(({ hasFailed }) => hasFailed);
  }

  private isSlowerThan(peers: readonly DiskVerdict[]): boolean {
    const recent = this.signs.samples.filter(({ calls }) => calls > 0).slice(-slowSamplesMin);
    if (recent.length < slowSamplesMin || !recent.every((one) => this.isSlowSample(one)))
      return false;
    const median = medianLatencyMs(peers);
    return median !== undefined && this.signs.latencyMs > slowFactor * median;
  }

  /** A deep queue raises the latency of a healthy disk, but not its service time. */
  private isSlowSample({ latencyMs, serviceMs }: Sample): boolean {
    const { diskSlowMs } = this.settings;
    const factor = this.shared.isHardDisk ? hardDiskServiceFactor : 1;
    return latencyMs >= diskSlowMs && serviceMs >= (factor * diskSlowMs) / slowFactor;
  }

  /** A probe that started within `spanMs` completed in a quarter of it. */
  isPrompt(nowMs: number, spanMs: number): boolean {
    const probe = this.signs.probes.at(-1);
    if (probe === undefined || probe.hasFailed || this.isLate) return false;
    return probe.startedMs >= nowMs - spanMs && probe.latencyMs < spanMs / 4;
  }
}

function arePrompt(peers: readonly DiskVerdict[], nowMs: number, spanMs: number): boolean {
  const prompt = peers.filter((peer) => peer.isPrompt(nowMs, spanMs));
  return prompt.length > 0 && 2 * prompt.length >= peers.length;
}

function medianLatencyMs(disks: readonly DiskVerdict[]): number | undefined {
  return disks.map(({ latencyMs }) => latencyMs).sort((a, b) => a - b)[disks.length >> 1];
}
