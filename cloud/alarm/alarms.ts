/** Opens the alarm service. */
import type { MountableService } from '#cloud/api';
import { type BackgroundWork, type DoubtfulSource, startWorker } from '#common';
import { AlarmCore, type AlarmCoreOptions } from './core.ts';
import { doubtfulAlarms } from './rule-problems.ts';
import { type Authenticate, alarmService } from './service.ts';
import { actWorkflow } from './watch/act.ts';
import { eventWatch } from './watch/events.ts';
import { historyExpiry } from './watch/expire-history.ts';
import { thresholdWatch } from './watch/thresholds.ts';

export interface AlarmsOptions extends AlarmCoreOptions {
  readonly authenticate: Authenticate;
}

export interface Alarms {
  readonly service: MountableService;
  readonly doubtfulAlarms: DoubtfulSource;
  /** Starts evaluation. Call it once, after the services that alarms read have started. */
  watch(): void;
  close(): Promise<void>;
}

const evaluateEveryMs = 1_000;
const expireEveryMs = 3_600_000;

export function createAlarms({ authenticate, ...options }: AlarmsOptions): Alarms {
  const core = new AlarmCore(options);
  core.operations.add([actWorkflow(core)]);
  const running: { stop(): Promise<void> }[] = [];
  const { clock, log } = core;
  const start = (work: BackgroundWork, idleMs: number) =>
    running.push(startWorker(work, { clock, log, restRatio: 1, idleMs }));
  return {
    service: alarmService(core, authenticate),
    doubtfulAlarms: (signal) => doubtfulAlarms(core, signal),
    watch: () => {
      start(thresholdWatch(core), evaluateEveryMs);
      start(eventWatch(core), evaluateEveryMs);
      start(historyExpiry(core), expireEveryMs);
    },
    close: async () => {
      for (const one of running.toReversed()) await one.stop();
    },
  };
}
