import { expect, test, vi } from 'vitest';
import { nodePair } from './testing/node-pair.ts';

test('a remote device learns whether a prepare allows a bound', async () => {
  const pair = await nodePair();
  try {
    const prepare = vi.spyOn(pair.memory, 'prepareRow');
    const key = { table: 'object', partition: 'p', sort: 's', hash: 1 };
    await pair.device.prepareRow(key, { timeUs: 1, coordinator: 1 });
    await pair.device.prepareRow({ ...key, mayBound: true }, { timeUs: 2, coordinator: 1 });
    expect(prepare.mock.calls.map(([{ mayBound }]) => mayBound)).toEqual([undefined, true]);
  } finally {
    await pair.close();
  }
});
