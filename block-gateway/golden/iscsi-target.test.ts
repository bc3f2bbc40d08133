/** The rows of iSCSI targets, and the identity that every gateway derives from them. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Failure } from '#common';
import { namesOf, TargetRows } from '../iscsi/target-rows.ts';
import { MemoryStore } from '../testing/memory-store.ts';

const key = '01234567-89ab-4def-8123-456789abcdef.esx';
const ref = { table: 'volume-attach', partition: 'iscsi', sort: key };
const golden = fs.readFileSync(join(import.meta.dirname, 'iscsi-target-1.bin'));

/** The argument gives the attachment's time, or undefined once it is deleted. */
async function open(findCreatedUs: () => Promise<number | undefined>) {
  const { tables } = new MemoryStore();
  await tables.put(ref, { meta: golden, bytes: 0, body: Buffer.alloc(0) });
  const rows = new TargetRows(tables, {
    credentials: async () => {
      const createdUs = await findCreatedUs();
      if (createdUs !== undefined) return { exportName: 'secret', mode: 'rw', createdUs };
      throw new Failure('missing', 'attachment-missing', 'It is gone');
    },
    get: async () => ({ sizeBytes: 512, sealed: false }),
  });
  return { tables, rows };
}

test('version 1 opens and is written, and a target keeps the identity of release 0.3', async () => {
  const { tables, rows } = await open(async () => 1000);
  expect(await rows.list()).toEqual([key]);
  expect({ ...namesOf(key), ...(await rows.find(key)) }).toMatchObject({
    iqn: 'iqn.2010-10.org.openstack:volume-01234567-89ab-4def-8123-456789abcdef:81a3911fd606e63d',
    username: 'pileus-81a3911fd606e63d',
    password: 'xaldYNNSbplWPubO',
    serial: '0123456789ab4def8123456789abcdef',
  });
  await tables.delete(ref);
  await rows.adopt(key);
  expect((await tables.get(ref))?.meta).toEqual(golden);
});

test.each([undefined, 2000])(
  'a row ends with its attachment (successor: %s)',
  async (createdUs) => {
    const { rows } = await open(async () => createdUs);
    expect(await rows.find(key)).toBeUndefined();
    expect(await rows.list()).toEqual([]);
  },
);

test('a gateway that saw the attachment deleted spares a new export of the same name', async () => {
  const answers = [async () => void (await rows.adopt(key)), async () => 2000];
  const { rows }: { rows: TargetRows } = await open(async () => await answers.shift()?.());
  expect(await rows.find(key)).toBeUndefined();
  expect(await rows.list()).toEqual([key]);
});
