import { expect, test } from 'vitest';
import { ScriptedReplicas } from './testing/scripted-replicas.ts';

test.each([
  { othersMs: 0, timeouts: 1 },
  { othersMs: 2000, timeouts: 4 },
])('a blob call gets $timeouts timeouts while others take $othersMs ms', async (row) => {
  const { core, clock } = new ScriptedReplicas({ devices: 3 });
  const replica = core.replica(0);
  const startedMs = clock.monotonicMs();
  let waitedMs = 0;
  replica
    .call('blob', 0, () => new Promise(() => {}))
    .catch(() => {
      waitedMs = clock.monotonicMs() - startedMs;
    });
  for (let second = 0; second < 80; second++) {
    void replica.call('blob', 0, () => clock.sleep(row.othersMs));
    await clock.advance(1000);
  }
  expect(Math.round(waitedMs / core.settings.blobTimeoutMs)).toBe(row.timeouts);
});
