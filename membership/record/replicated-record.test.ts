import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { type RecordState, ReplicatedRecord } from './replicated-record.ts';

test('a member answers only what is on its disk, and decides one call at a time', async () => {
  const ballot = { term: 1, controller: 'a' };
  const entry = { ...ballot, serial: 1, voters: ['a'], formerVoters: ['a'], value: 'first' };
  const saves: { state: RecordState<string>; finish(): void }[] = [];
  const record: ReplicatedRecord<string> = new ReplicatedRecord<string>({
    self: 'b',
    state: { promised: ballot, accepted: entry, committed: entry },
    save: (state) => new Promise((finish) => saves.push({ state, finish })),
    peer: () => record.calls,
    membersOf: () => ['a', 'b', 'c'],
    votersOf: () => ['a'],
    catchUp: async () => undefined,
    changed: () => undefined,
  });
  const rival = { term: 2, controller: 'c' };
  const answers: unknown[] = [];
  const promised = record.calls.promise(rival).then((state) => answers.push(state.promised));
  const late = record.calls.accept({ ...entry, serial: 2 }).then((one) => answers.push(one));
  await turn();
  expect([answers, record.state.promised]).toEqual([[], ballot]);
  saves[0]?.finish();
  await Promise.all([promised, late]);
  expect(answers).toEqual([rival, rival]);
  expect(saves.map(({ state }) => state)).toEqual([record.state]);
  expect(record.state.accepted).toBe(entry);
});
