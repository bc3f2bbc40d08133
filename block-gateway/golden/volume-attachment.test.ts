/** The rows of attachments: as releases wrote them, with stored fences, and of a snapshot. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { seededRandom, systemClock } from '#common';
import { MemoryStore } from '../testing/memory-store.ts';
import { Attachments } from '../volumes/attachments.ts';
import { changeWriters, readWriters } from '../volumes/holder/writer-rows.ts';

const [volume, id] = ['01234567-89ab-4def-8123-456789abcdef', 'host'];
const ref = { table: 'volume-attach', partition: volume, sort: id };
const golden = (name: string) =>
  fs.readFileSync(join(import.meta.dirname, `volume-attachment-${name}.bin`));

async function open(name: string) {
  const { tables } = new MemoryStore();
  await tables.put(ref, { meta: golden(name), bytes: 0, body: Buffer.alloc(0) });
  // A fence counts from the later bound of a clock that was set back.
  const clock = { ...systemClock, nowUs: () => 1000, latestUs: () => 5000 };
  const secret = Buffer.alloc(32, 5);
  const attachments = new Attachments({ tables, clock, secret, random: seededRandom(1) });
  return {
    row: await attachments.identified(`${volume}.${id}.00112233445566778899aabbccddeeff`),
    fence: (address: string, ms: number) => attachments.setFenced({ volume, id, address }, ms),
    stored: async () => (await tables.get(ref))?.meta,
  };
}

test('a row without fences opens, and gains them within version 1', async () => {
  const { row, fence, stored } = await open('1');
  expect(row).toMatchObject({ mode: 'rw', fenced: undefined, multiattach: undefined });
  await fence('192.0.2.7', Infinity);
  await fence('', 3_600_000);
  expect(await stored()).toEqual(golden('1-fenced'));
});

test('stored fences open, and leave nothing when they are removed', async () => {
  const { row, fence, stored } = await open('1-fenced');
  expect(row?.fenced).toEqual([{ address: '192.0.2.7' }, { address: '', untilUs: 3_600_005_000 }]);
  for (const address of ['192.0.2.7', '']) await fence(address, 0);
  expect(await stored()).toEqual(golden('1'));
});

test('version 2 opens and is written', async () => {
  const { row, fence, stored } = await open('2');
  expect(row).toMatchObject({ mode: 'ro', snapshot: 'monday', multiattach: false });
  await fence('', 0);
  expect(await stored()).toEqual(golden('2'));
});

test("the row of a volume's writers opens and is written", async () => {
  const body = fs.readFileSync(join(import.meta.dirname, 'volume-writers-1.bin'));
  const row = { table: 'volume-attach', partition: `${volume}/writers`, sort: 'writers' };
  const { tables } = new MemoryStore();
  await tables.put(row, { meta: Buffer.alloc(0), bytes: 0, body });
  const writers = await readWriters(tables, volume);
  expect(writers).toMatchObject([{ attachment: id, address: '192.0.2.7', isFenced: false }]);
  await changeWriters(tables, volume, () => []);
  expect(await tables.get(row)).toBeUndefined();
  await changeWriters(tables, volume, () => writers);
  expect((await tables.get(row, { body: true }))?.body).toEqual(body);
});
