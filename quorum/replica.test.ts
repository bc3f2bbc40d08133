import { expect, test } from 'vitest';
import { onHardDisk } from './testing/hard-disk.ts';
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

test.each([
  { kind: 'row', disk: 'a hard disk', stallS: 10, outcome: 'answered at 10 s' },
  { kind: 'scan', disk: 'a hard disk', stallS: 10, outcome: 'answered at 10 s' },
  { kind: 'row', disk: 'a hard disk', stallS: 25, outcome: 'failed at 18 s' },
  {
    kind: 'row',
    disk: 'a hard disk whose node falls silent',
    stallS: 10,
    outcome: 'failed at 5 s',
  },
  { kind: 'row', disk: 'an SSD', stallS: 10, outcome: 'failed at 5 s' },
] as const)('the first $kind call to $disk that stalls for $stallS s is $outcome', async (row) => {
  const world = new ScriptedReplicas({ devices: 3 });
  const { core, clock } = world;
  if (row.disk !== 'an SSD') onHardDisk(world.device(0).memory);
  if (row.disk.endsWith('silent')) clock.after(4000, () => world.silence(0));
  const startedMs = clock.monotonicMs();
  const ended = (how: string) => () =>
    `${how} at ${Math.round((clock.monotonicMs() - startedMs) / 1000)} s`;
  const outcome = core
    .replica(0)
    .call(row.kind, 0, () => clock.sleep(1000 * row.stallS))
    .then(ended('answered'), ended('failed'));
  expect(await world.run(outcome)).toBe(row.outcome);
});
