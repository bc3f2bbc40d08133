/**
 * Judges one disk from its own signs and those of the other disks of its machine. An overloaded or
 * paused machine delays all its disks, so lateness counts only while the others answer promptly.
 */
import type { DiskHealth } from '#wire';
import type { StorageNodeSettings } from '../settings.ts';
import type { DiskSigns, Sample } from './disk-signs.ts';
import type { SharedDisk } from './shared-disk.ts';

export type HealthSettings = Pick<StorageNodeSettings, 'diskHungMs' | 'diskSlowMs'>;

/** A call that waits for this many `diskHungMs` makes its disk hung, whatever else completes. */
const stuckFactor = 15;
/** A slow disk takes this many times as long as the median of the others. */
const slowFactor = 8;
const slowSamplesMin = 5;
/** Within ten seconds. A few bad sectors leave a disk in service, so that repair can rewrite them. */
const errorsMin = 10;
const errorShareMin = 0.1;

/** How long a disk stays unhealthy at least. It doubles at each relapse within `forgottenMs`. */
const probationMsMin = 5_000;
const probationMsMax = 600_000;
const forgottenMs = 3_600_000;

export class DiskVerdict {
  health: DiskHealth = 'healthy';
  timeouts = 0;
  private readonly shared: SharedDisk;
  private readonly signs: DiskSigns;
  private readonly settings: HealthSettings;
  private changedMs = Number.NEGATIVE_INFINITY;
  private probationMs = 0;

  constructor(shared: SharedDisk, signs: DiskSigns, settings: HealthSettings) {
    this.shared = shared;
    this.signs = signs;
    this.settings = settings;
  }

  /** A call has waited long enough to be worth a probe. */
  get isLate(): boolean {
    return this.shared.waitedMs >= this.settings.diskHungMs / 5;
  }

  /** It may be unhealthy, so all disks are to be probed. */
  get isSuspect(): boolean {
    if (this.health !== 'healthy') return false;
    const recent = this.signs.samples.slice(-3);
    return this.isLate || recent.some((one) => one.errors > 0 || this.isSlowSample(one));
  }

  get latencyMs(): number {
    return this.signs.latencyMs;
  }

  /** It could serve requests, though perhaps slowly. */
  get isResponsive(): boolean {
    if (this.health === 'healthy' || this.health === 'slow') return true;
    return !this.isLate && this.signs.probes.at(-1)?.hasFailed === false;
  }

  /** Returns whether `health` has changed. */
  update(others: readonly DiskVerdict[], nowMs: number): boolean {
    const peers = others.filter(({ health }) => health === 'healthy');
    const health = this.findFault(peers, nowMs) ?? this.withoutFault(peers, nowMs);
    if (health === this.health) return false;
    if (this.health === 'healthy') {
      const isRelapse = nowMs - this.changedMs < forgottenMs;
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

  private findFault(peers: readonly DiskVerdict[], nowMs: number): DiskHealth | undefined {
    const { diskHungMs } = this.settings;
    const { stalledMs, waitedMs } = this.shared;
    if (waitedMs >= stuckFactor * diskHungMs) return 'hung';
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
    // On an overloaded machine all probes are late. With no other disk, any answer will do.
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
    return latencyMs >= diskSlowMs && serviceMs >= diskSlowMs / slowFactor;
  }

  /** A probe that began within `spanMs` was answered in a quarter of it. */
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
