/** A machine's system clock, and the time that a member's process keeps from it. */
import type { VirtualClock } from '#common';
import type { MachineTime } from '#common/system/machine-time';
import { CheckedTime } from '#common/time/timeline';
import { type ClockRecord, Timekeeper } from '#membership/clock/timekeeper';
import { HostClock } from '../simulation/host-clock.ts';

export const clockSettings = { clockSkewMaxMs: 10_000, clockGapMaxMs: 3_600_000 };
const recordEveryMs = 5_000;

/** What outlasts a member's process. */
export class SimMachine implements MachineTime {
  bootId = 'first';
  skewUs = 0;
  record: ClockRecord | undefined;
  private readonly time: VirtualClock;
  private bootedMs = 0;

  constructor(time: VirtualClock) {
    this.time = time;
  }

  reboot(): void {
    this.bootedMs = this.time.monotonicMs();
    this.bootId = String(this.bootedMs);
  }

  wallUs = (): number => this.time.nowUs() + this.skewUs;
  monotonicUs = (): number => (this.time.monotonicMs() - this.bootedMs) * 1000;
  uptimeUs = (): number => this.monotonicUs();
  isSynchronized = (): boolean => false;
}

/** A process's clock with the production timekeeper. */
export class KeptClock extends HostClock {
  readonly keeper: Timekeeper;
  private readonly keptTime: CheckedTime;

  constructor(time: VirtualClock, machine: SimMachine) {
    super(time, { us: 0 });
    this.keptTime = new CheckedTime(machine);
    this.keeper = new Timekeeper({
      machine,
      settings: clockSettings,
      record: machine.record,
      isAlone: false,
      publish: (timeline) => {
        this.keptTime.timeline = timeline;
      },
    });
    const save = () => {
      machine.record = this.keeper.record();
      this.after(recordEveryMs, save);
    };
    save();
  }

  override nowUs = (): number => this.keptTime.nowUs();
  override earliestUs = (): number => this.keptTime.earliestUs();
  override latestUs = (): number => this.keptTime.latestUs();
  override isConfirmed = (): boolean => this.keptTime.isConfirmed();
}
