import { expect, test } from 'vitest';
import { decideAccept, decidePrepare, decidePurge, purgeFenceConflict } from './register.ts';

const at = (timeUs: number) => ({ timeUs, coordinator: 1 });
const unknown = { accepted: undefined, promised: undefined };

test.each([
  [5, 7],
  [7, 5],
])('a rejection names the newer of the row (%i) and the promise (%i)', (row, promise) => {
  const state = { accepted: at(row), promised: at(promise) };
  expect(decideAccept(state, at(1))).toEqual({ decision: 'superseded', by: at(7) });
  expect(decidePrepare(state, at(1))).toEqual(at(7));
});

test('an unknown row is not purged, and is fenced only after a purge', () => {
  expect(decidePurge(unknown, at(1), true)).toBeUndefined();
  expect(purgeFenceConflict(unknown, at(0), 0)).toBeUndefined();
  expect(purgeFenceConflict(unknown, at(5), 5)?.timeUs).toBe(5);
});
