/** Metrics of a machine that waits for witnesses, or was rolled back. */
import { Gauge, type Metrics } from '#common';
import type { RollbackGuard } from './rollback-guard.ts';

export function meterGuard(guard: Pick<RollbackGuard, 'facts' | 'isOpen'>, metrics: Metrics): void {
  new Gauge({
    name: 'pileus_rollback_timestamp_seconds',
    help: 'When this machine or one of its devices was last found to have gone back; 0 if never.',
    registers: [metrics],
    collect() {
      this.set((guard.facts.lastRollback?.atUs ?? 0) / 1e6);
    },
  });
  new Gauge({
    name: 'pileus_awaiting_witnesses',
    help: '1 while the vote or a device of this machine is held until another machine vouches.',
    registers: [metrics],
    collect() {
      this.set(guard.isOpen ? 0 : 1);
    },
  });
}
