/** Opens the alarm service. */

import { type BackgroundWork, type SuspectDocumentSource, startJob } from '#common';
import type { MountableService } from '#core/api';
import { AlarmCore, type AlarmCoreOptions } from './core.ts';
import { invalidStoredAlarms } from './rule-problems.ts';
import { type Authenticate, alarmService } from './service.ts';
import { alarmActionWorkflow } from './watch/act.ts';
import { eventAlarmEvaluator } from './watch/events.ts';
import { historyExpiry } from './watch/expire-history.ts';
import { thresholdAlarmEvaluator } from './watch/thresholds.ts';

export interface AlarmsOptions extends AlarmCoreOptions {
  readonly authenticate: Authenticate;
}

export interface Alarms {
  readonly service: MountableService;
  readonly doubtfulAlarms: SuspectDocumentSource;
  /** Starts evaluation. Call it once, after the services that alarms read have started. */
  watch(): void;
  close(): Promise<void>;
}

const evaluateEveryMs = 1_000;
const expireEveryMs = 3_600_000;

export function createAlarms({ authenticate, ...options }: AlarmsOptions): Alarms {
  const core = new AlarmCore(options);
  core.operations.add([alarmActionWorkflow(core)]);
  const running: { stop(): Promise<void> }[] = [];
  const { clock, log, observers } = core;
  const start = (work: BackgroundWork, idleMs: number) =>
    running.push(startJob(work, { clock, log, observers, restRatio: 1, idleMs }));
  return {
    service: alarmService(core, authenticate),
    doubtfulAlarms: (signal) => invalidStoredAlarms(core, signal),
    watch: () => {
      start(thresholdAlarmEvaluator(core), evaluateEveryMs);
      start(eventAlarmEvaluator(core), evaluateEveryMs);
      start(historyExpiry(core), expireEveryMs);
    },
    close: async () => {
      for (const one of running.toReversed()) await one.stop();
    },
  };
}
