import { expect, test } from 'vitest';
import { OutageLog } from './outage.ts';

test('an outage is logged when it begins, when its cause changes, and when it ends', () => {
  const told: string[] = [];
  const note = (line: string) => void told.push(line);
  const outage = new OutageLog('the mill', { info: note, warn: note });
  outage.over();
  for (const why of ['refused', 'refused', 'timed out', 'timed out']) outage.failed(new Error(why));
  outage.over();
  outage.over();
  outage.failed(new Error('timed out'));
  expect(told).toEqual([
    'the mill is unreachable: refused',
    'the mill is unreachable: timed out',
    'the mill is reachable again',
    'the mill is unreachable: timed out',
  ]);
});
