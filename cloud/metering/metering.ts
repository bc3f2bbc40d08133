/** Opens the metering service. */
import { type MountableService, Policy } from '#core/api';
import { MeteringCore, type MeteringCoreOptions } from './core.ts';
import type { Monitor } from './monitors/monitor.ts';
import { startMonitors } from './monitors/sweeps.ts';
import { meteringRules } from './policies.ts';
import { startPurging } from './purge.ts';
import { Readings } from './readings.ts';
import { type Authenticate, type LogIn, meteringService } from './service.ts';

export interface MeteringOptions extends MeteringCoreOptions {
  readonly authenticate: Authenticate;
  readonly logIn?: LogIn;
}

export interface Metering {
  readonly service: MountableService;
  readonly readings: Readings;
  /** Starts polling. Call it once, after the monitored services have started. */
  monitor(monitors: readonly Monitor[]): void;
  close(): Promise<void>;
}

export function createMetering({ authenticate, logIn, ...options }: MeteringOptions): Metering {
  const core = new MeteringCore(options);
  const running: { stop(): Promise<void> }[] = [startPurging(core)];
  return {
    service: meteringService(core, authenticate, logIn),
    readings: new Readings(core, new Policy(meteringRules)),
    monitor: (monitors) => {
      running.push(startMonitors(core, monitors));
    },
    close: async () => {
      for (const one of running.toReversed()) await one.stop();
    },
  };
}
