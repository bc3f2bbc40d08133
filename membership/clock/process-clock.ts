/** Runs the timekeeper of a process, records its time, and answers `pileus clock`. */

import { type Clock, type Logger, messageOf, type Timer, unlessLate } from '#common';
import type { MachineTime } from '#common/system/machine-time';
import type { CheckedTime } from '#common/time/timeline';
import { trustingTimeline } from '#common/time/timeline';
import type { MembershipHandlers } from '../call-table.ts';
import type { ClockReport } from '../call-types.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { type ClockOffset, type ClockProblems, singleMachineProblems } from './clock-problems.ts';
import { loadClockRecord, saveClockRecord } from './clock-record.ts';
import { type ClockRecord, type ClockSettings, Timekeeper } from './timekeeper.ts';

/** A member's comparison with the others. */
export interface ClusterClocks {
  offsets(): readonly ClockOffset[];
  problems(): ClockProblems;
  confirm(): void;
}

export interface ProcessClockParts {
  readonly folder: DataFolder;
  readonly settings: ClockSettings;
  readonly machine: {
    readonly clock: Clock;
    readonly time: MachineTime;
    readonly processTime: CheckedTime;
  };
  readonly log: Logger;
  /** A `node` is told the time by its controller. */
  readonly role: 'single' | 'member' | 'node';
}

const checkEveryMs = 5_000;
const recordEveryUs = 600_000_000;
/** A node judges its clock itself if the controller has not sent the time for this long. */
const controllerWaitMs = 30_000;
const saveMsMax = 2_000;

export async function openProcessClock(
  parts: ProcessClockParts,
  opened: AsyncDisposableStack,
): Promise<ProcessClock> {
  const time = new ProcessClock(parts);
  opened.defer(() => time.close());
  await time.save();
  return time;
}

export class ProcessClock {
  readonly keeper: Timekeeper;
  cluster: ClusterClocks | undefined;
  private readonly parts: ProcessClockParts;
  private readonly patience: Timer | undefined;
  private timer: Timer;
  private saved: ClockRecord | undefined;
  private saving: Promise<void> | undefined;
  private wasTrusted = true;
  private isClosed = false;

  constructor(parts: ProcessClockParts) {
    const { folder, settings, machine, log, role } = parts;
    const { clock } = machine;
    this.parts = parts;
    this.keeper = new Timekeeper({
      settings,
      machine: machine.time,
      record: loadClockRecord(folder, log),
      isAlone: role === 'single',
      publish: (timeline) => {
        if (!this.isClosed) machine.processTime.timeline = timeline;
      },
    });
    this.timer = clock.after(checkEveryMs, () => this.tick());
    if (role === 'node') this.patience = clock.after(controllerWaitMs, () => this.keeper.goAlone());
  }

  /** Members and nodes are reported by the cluster. */
  problems(): ClockProblems {
    return this.keeper.isAlone ? singleMachineProblems(this.keeper) : {};
  }

  offsetSeconds(): number {
    this.keeper.check();
    return Math.round(this.keeper.offsetUs / 1000) / 1000;
  }

  calls(): MembershipHandlers<'clock-'> {
    return {
      'clock-show': async () => this.report(),
      'clock-confirm': async () => {
        const before = this.report();
        if (before.confirmed && !this.keeper.isOff) return { ...before, changed: false };
        if (this.cluster === undefined) this.keeper.confirm();
        else this.cluster.confirm();
        this.parts.log.info({ offsetSeconds: before.offsetSeconds }, 'the clock was confirmed');
        await this.save();
        return { ...this.report(), changed: true };
      },
    };
  }

  /** A record that cannot be written only makes the next start more cautious. */
  async save(): Promise<void> {
    const { folder, machine, log } = this.parts;
    const record = this.keeper.record();
    if (record === undefined) return;
    const saving = (this.saving ?? Promise.resolve())
      .then(() => saveClockRecord(folder, record))
      .catch((error: unknown) => log.warn(`cannot record the time: ${messageOf(error)}`))
      .finally(() => {
        if (this.saving === saving) this.saving = undefined;
      });
    [this.saved, this.saving] = [record, saving];
    await unlessLate(machine.clock, saveMsMax, saving);
  }

  async close(): Promise<void> {
    this.timer.cancel();
    this.patience?.cancel();
    await this.save();
    this.isClosed = true;
    this.parts.machine.processTime.timeline = trustingTimeline;
  }

  private tick(): void {
    const { keeper, parts } = this;
    this.timer = parts.machine.clock.after(checkEveryMs, () => this.tick());
    const offsetSeconds = this.offsetSeconds();
    const isTrusted = keeper.isConfirmed && !keeper.isOff;
    if (isTrusted && !this.wasTrusted) parts.log.info('the system clock is confirmed');
    if (!isTrusted && this.wasTrusted)
      parts.log.warn({ offsetSeconds }, 'the system clock is not confirmed; see `pileus clock`');
    this.wasTrusted = isTrusted;
    if (this.saving === undefined && this.isRecordStale()) void this.save();
  }

  private isRecordStale(): boolean {
    const [now, { saved }] = [this.keeper.record(), this];
    if (now === undefined || saved === undefined) return now !== saved;
    const passedUs = now.uptimeUs - saved.uptimeUs;
    return (
      passedUs >= recordEveryUs ||
      now.isExact !== saved.isExact ||
      now.confirmations !== saved.confirmations ||
      Math.abs(now.timeUs - saved.timeUs - passedUs) > this.keeper.toleranceUs
    );
  }

  private report(): ClockReport {
    const { clock } = this.parts.machine;
    const { machine } = this.keeper;
    const offsetSeconds = this.offsetSeconds();
    const { outages = [], notes = [] } = this.cluster?.problems() ?? this.problems();
    const iso = (timeUs: number) => new Date(timeUs / 1000).toISOString();
    return {
      confirmed: clock.isConfirmed(),
      systemTime: iso(machine.wallUs()),
      synchronized: machine.isSynchronized(),
      earliest: iso(clock.earliestUs()),
      latest: iso(clock.latestUs()),
      offsetSeconds,
      members: this.cluster?.offsets() ?? [],
      problems: [...outages, ...notes],
    };
  }
}
