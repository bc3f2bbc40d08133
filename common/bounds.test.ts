import { expect, test } from 'vitest';
import { Gate, KeyedLocks } from './bounds.ts';

test('a gate admits callers in order and by weight, and refuses them when its queue is full', async () => {
  const gate = new Gate({ name: 'uploads', inFlightMax: 3, waitingMax: 2 });
  const admitted: string[] = [];
  await gate.enter(2);
  const heavy = gate.enter(2).then(() => admitted.push('heavy'));
  const light = gate.enter().then(() => admitted.push('light'));
  await expect(gate.enter()).rejects.toMatchObject({ kind: 'busy', code: 'too-many-waiting' });
  // One unit is free, but the heavy caller came first and is not overtaken.
  expect(admitted).toEqual([]);
  gate.leave(2);
  await Promise.all([heavy, light]);
  expect(admitted).toEqual(['heavy', 'light']);
  expect(gate.inUse).toBe(3);
});

test("a caller heavier than the gate's capacity is admitted alone", async () => {
  const gate = new Gate({ name: 'uploads', inFlightMax: 2, waitingMax: 1 });
  await gate.enter(100);
  expect(gate.inUse).toBe(2);
  gate.leave(100);
  expect(await gate.within(async () => gate.inUse)).toBe(1);
  expect(gate.inUse).toBe(0);
});

test('keyed locks serialize one key, survive a failure and limit their waiters', async () => {
  const locks = new KeyedLocks(3);
  const holder = Promise.withResolvers<void>();
  const ran: string[] = [];
  const run = (key: string) => locks.within(key, async () => ran.push(key));
  const all = [locks.within('a', () => holder.promise), run('a'), run('b')];
  await expect(run('c')).rejects.toMatchObject({ code: 'too-many-waiting' });
  expect(ran).toEqual(['b']);
  holder.reject(new Error('failed'));
  await Promise.allSettled(all);
  await run('c');
  expect(ran).toEqual(['b', 'a', 'c']);
});
