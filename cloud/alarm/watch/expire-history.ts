/** Deletes changes of alarms that are older than `alarm.historyDays`. */
import type { BackgroundWork } from '#common';
import type { AlarmCore } from '../core.ts';

const dayUs = 86_400_000_000;

export function historyExpiry(core: AlarmCore): BackgroundWork {
  return {
    name: 'alarm history expiry',
    step: async () => {
      const before = core.clock.earliestUs() - core.settings.historyDays * dayUs;
      await core.change((tx) =>
        tx.deleteFrom('alarm_change').where('at_us', '<', before).execute(),
      );
      return 'idle';
    },
  };
}
