/**
 * Scrubs a device in small steps. The device quarantines corrupt records, and `Heal` repairs them.
 * A pass begins every `scrubEveryMs`. Its position and times are stored, so a restart adds none.
 */
import { type Clock, isFailure, type RoundProgress, type StepOutcome } from '#common';
import type { ReplicatorSettings } from '../../settings.ts';
import type { CursorStore } from '../cursor.ts';
import type { DeviceClient } from '../device-client.ts';
import { needsOperator } from '../needs-operator.ts';
import type { RepairCounters } from '../repair-counters.ts';

export interface ScrubParts {
  readonly peer: DeviceClient;
  readonly clock: Clock;
  readonly cursors: CursorStore;
  readonly tally: RepairCounters;
  readonly settings: Pick<ReplicatorSettings, 'scrubBytes' | 'scrubPassRestRatio' | 'scrubEveryMs'>;
  /** Called when the scrub finds a corrupt record. */
  readonly onBad: () => void;
}

const passRestMsMax = 7 * 86_400_000;
/** The stored times are wall-clock times, so a long wait is checked again after this long. */
const waitMsMax = 3_600_000;
/** A restart repeats at most this many bytes. */
const savedEveryBytes = 256 * 1024 * 1024;

export class ScrubDevice {
  private readonly parts: ScrubParts;
  private after: string | undefined;
  private begun = false;
  private hasCursor = false;
  lastError: unknown;
  private failure: unknown;
  private workedMs = 0;
  /** The times of the latest pass, and of the last completed pass. 0 if there was none. */
  private startedUs = 0;
  completedUs = 0;
  private restsUntilMs = 0;
  private sinceSavedBytes = 0;
  private doneBytes = 0;
  /** The device's used bytes, as of the last saved cursor. */
  private totalBytes: number | undefined;

  constructor(parts: ScrubParts) {
    this.parts = parts;
  }

  get device(): number {
    return this.parts.peer.device;
  }

  progress(): RoundProgress | undefined {
    if (this.after === undefined) return undefined;
    const pausedBecause = this.failure === undefined ? undefined : 'the device does not answer';
    return { done: this.doneBytes, total: this.totalBytes, unit: 'bytes', pausedBecause };
  }

  /** The time until the next step is due. */
  get waitMs(): number {
    const { clock, settings } = this.parts;
    if (this.after !== undefined || this.failure !== undefined) return 0;
    if (this.startedUs > this.completedUs) return 0;
    const sinceMs = (clock.latestUs() - this.startedUs) / 1000;
    // A start that a wrong clock has left in the future must not stop the scrub.
    const leftMs = sinceMs < -waitMsMax ? 0 : settings.scrubEveryMs - sinceMs;
    return Math.min(waitMsMax, Math.max(0, leftMs, this.restsUntilMs - clock.monotonicMs()));
  }

  async step(_signal: AbortSignal): Promise<StepOutcome> {
    if (!this.begun) await this.begin();
    return this.waitMs > 0 ? 'idle' : await this.advance();
  }

  /** Takes one step, even if none is due. */
  async advance(): Promise<StepOutcome> {
    const { clock, peer, tally, settings, onBad } = this.parts;
    const startedMs = clock.monotonicMs();
    if (this.after === undefined) this.startedUs = Math.max(clock.latestUs(), 1);
    const where = this.after === undefined ? {} : { after: this.after };
    try {
      const reply = await peer.survey({ what: 'scrub', bytesMax: settings.scrubBytes, ...where });
      this.lastError = undefined;
      this.failure = undefined;
      this.doneBytes += reply.bytes;
      tally.scrubbedBytes += reply.bytes;
      tally.scrubbedRecords += reply.records;
      tally.foundBad += reply.bad;
      if (reply.bad > 0) onBad();
      this.after = reply.next;
      this.sinceSavedBytes += reply.bytes;
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.failure = error;
      this.lastError = needsOperator(error) ? error : undefined;
      return 'throttled';
    }
    this.workedMs += clock.monotonicMs() - startedMs;
    if (this.after !== undefined) {
      const isDue = this.sinceSavedBytes >= savedEveryBytes;
      if (isDue || this.totalBytes === undefined)
        this.totalBytes = (await peer.findStatus())?.usedBytes;
      if (isDue) await this.save();
      return 'busy';
    }
    await this.end();
    return 'idle';
  }

  /** Scrubs to the end of the device, without pauses. */
  async pass(signal: AbortSignal): Promise<void> {
    if (!this.begun) await this.begin();
    let outcome: StepOutcome = 'busy';
    while (outcome === 'busy') {
      signal.throwIfAborted();
      outcome = await this.advance();
    }
    if (outcome === 'throttled') throw this.failure;
  }

  private async begin(): Promise<void> {
    const cursor = await this.parts.cursors.load(`scrub-${this.device}`);
    this.after = typeof cursor === 'string' ? cursor : undefined;
    this.hasCursor = this.after !== undefined;
    if (this.hasCursor)
      this.doneBytes = Number((await this.parts.cursors.load(`scrub-${this.device}-bytes`)) ?? 0);
    const times = String((await this.parts.cursors.load(`scrub-${this.device}-times`)) ?? '');
    const [startedUs = 0, completedUs = 0] = times.split(' ').map((time) => Number(time) || 0);
    Object.assign(this, { startedUs, completedUs });
    this.begun = true;
  }

  private async save(): Promise<void> {
    this.sinceSavedBytes = 0;
    this.hasCursor = this.after !== undefined;
    await this.parts.cursors.save(`scrub-${this.device}`, this.after);
    const doneBytes = this.hasCursor ? this.doneBytes : undefined;
    await this.parts.cursors.save(`scrub-${this.device}-bytes`, doneBytes);
    await this.saveTimes();
  }

  private saveTimes(): Promise<void> {
    const times = `${this.startedUs} ${this.completedUs}`;
    return this.parts.cursors.save(`scrub-${this.device}-times`, times);
  }

  private async end(): Promise<void> {
    const { clock, settings } = this.parts;
    const restMs = Math.min(this.workedMs * settings.scrubPassRestRatio, passRestMsMax);
    this.restsUntilMs = clock.monotonicMs() + restMs;
    this.completedUs = clock.latestUs();
    // A pass that release 0.4 began has no start, and the clock may have been set back.
    this.startedUs = Math.min(this.startedUs || this.completedUs, this.completedUs);
    this.workedMs = 0;
    this.doneBytes = 0;
    this.totalBytes = undefined;
    await (this.hasCursor ? this.save() : this.saveTimes());
    this.sinceSavedBytes = 0;
  }
}
