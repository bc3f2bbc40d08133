/** The rows of attachments: as releases wrote them, of a snapshot, and of a volume's holders. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { seededRandom, systemClock } from '#common';
import { MemoryStore } from '../testing/memory-store.ts';
import { Attachments } from '../volumes/attachments.ts';
import { changeHolding, readHolding } from '../volumes/holder/holding-row.ts';

const [volume, id] = ['01234567-89ab-4def-8123-456789abcdef', 'host'];
const ref = { table: 'volume-attach', partition: volume, sort: id };
const golden = (name: string) =>
  fs.readFileSync(join(import.meta.dirname, `volume-attachment-${name}.bin`));

async function open(name: string) {
  const { tables } = new MemoryStore();
  await tables.put(ref, { meta: golden(name), bytes: 0, body: Buffer.alloc(0) });
  const clock = systemClock;
  const secret = Buffer.alloc(32, 5);
  const attachments = new Attachments({ tables, clock, secret, random: seededRandom(1) });
  return {
    row: await attachments.identified(`${volume}.${id}.00112233445566778899aabbccddeeff`),
    rewrite: () => attachments.settle(volume, id, 'present'),
    issue: (generation: number) => attachments.issue(volume, id, generation),
    stored: async () => (await tables.get(ref))?.meta,
  };
}

test.each(['1', '1-fenced'])('the row %s opens, and is written without fences', async (name) => {
  const { row, rewrite, stored } = await open(name);
  expect(row).toMatchObject({ mode: 'rw', generation: undefined, multiattach: undefined });
  await rewrite();
  expect(await stored()).toEqual(golden('1'));
});

test('a taken attachment stays in version 1, and a late take does not replace its nonce', async () => {
  const { issue, stored } = await open('1');
  expect(await issue(7)).toBe(await issue(6));
  expect(await stored()).toEqual(golden('1-taken'));
});

test('version 2 opens and is written', async () => {
  const { row, rewrite, stored } = await open('2');
  expect(row).toMatchObject({ mode: 'ro', snapshot: 'monday', multiattach: false });
  await rewrite();
  expect(await stored()).toEqual(golden('2'));
});

const rowFiles = { writers: 'volume-writers-1.bin', holders: 'volume-holders-1.bin' };

async function withRow(name: keyof typeof rowFiles) {
  const body = fs.readFileSync(join(import.meta.dirname, rowFiles[name]));
  const row = { table: 'volume-attach', partition: `${volume}/${name}`, sort: name };
  const { tables } = new MemoryStore();
  await tables.put(row, { meta: Buffer.alloc(0), bytes: 0, body });
  return { tables, row, body };
}

test('the writers of release 0.7 become holders', async () => {
  const { tables, row } = await withRow('writers');
  const holding = await readHolding(tables, volume);
  expect(holding.holders).toMatchObject([{ attachment: id, kind: 'export', host: '192.0.2.7' }]);
  await changeHolding(tables, volume, (present) => present);
  expect([await tables.get(row), await readHolding(tables, volume)]).toEqual([undefined, holding]);
});

test("the row of a volume's holders opens and is written", async () => {
  const { tables, row, body } = await withRow('holders');
  const holding = await readHolding(tables, volume);
  expect(holding).toMatchObject({ generation: 7, holders: [{ kind: 'taken' }], fenced: ['old'] });
  await tables.delete(row);
  await changeHolding(tables, volume, () => holding);
  expect((await tables.get(row, { body: true }))?.body).toEqual(body);
});
