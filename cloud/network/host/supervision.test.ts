import { expect, test } from 'vitest';
import { noObservers, silentLogger, VirtualClock } from '#common';
import { Supervision } from './supervision.ts';

test('a slow part and a failing part do not delay the checks of the others', async () => {
  const clock = new VirtualClock();
  const started: string[] = [];
  const failures: unknown[] = [];
  const supervision = new Supervision({
    log: silentLogger,
    observers: noObservers,
    clock,
    everyMs: 1000,
    onChecked: (names) => started.push(...names),
    failed: (error) => failures.push(error),
  });
  const slow = Promise.withResolvers<string[]>();
  const broken = new Error('does not start');
  supervision.watch({ ensure: () => slow.promise });
  supervision.watch({ ensure: () => Promise.reject(broken) });
  supervision.watch({ ensure: async () => ['quick'] });
  for (let second = 0; second < 3; second++) await clock.advance(1000);
  expect(started).toEqual(['quick', 'quick', 'quick']);
  expect(failures).toEqual([broken, broken, broken]);

  const closed = supervision.close();
  slow.resolve(['slow']);
  await closed;
  expect(started.at(-1)).toBe('slow');
  await clock.advance(5000);
  expect(started).toHaveLength(4);
});
