import * as fs from 'node:fs';
import { Value } from 'typebox/value';
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { isLifecycleHeld, releaseLifecycle } from '#objects';
import { backupRecords } from '../backup-records.ts';
import { RestoreOrder } from '../schemas.ts';
import { protectedSite, restored } from '../testing/site.ts';

const golden: { stored: { name: string; text: string }[]; values: object; restoring: object } =
  JSON.parse(fs.readFileSync(new URL('backup-records-1.json', import.meta.url), 'utf8'));

test('the records of version 1 open, and hold the lifecycle rules', async () => {
  const original = await protectedSite();
  await original.work();
  const site = await restored(original);
  const { records } = site.objects;
  for (const { name, text } of golden.stored)
    await records.put({ kind: 'backup', owner: 'cloud', name }, text);
  const opened = backupRecords(records, Buffer.alloc(32, 1), seededRandom(1));
  expect({
    protection: await opened.protection.find(),
    former: await opened.former.find(),
    restore: await opened.restore.find(),
    source: await opened.source('one').find(),
    scrub: await opened.scrub('one').find(),
  }).toEqual(golden.values);
  expect(await isLifecycleHeld(records, await site.open())).toBe(true);
  await releaseLifecycle(records);
  expect(await isLifecycleHeld(records, await site.open())).toBe(false);
});

test('`state/restoring` of version 1 is accepted', () => {
  expect(Value.Check(RestoreOrder, golden.restoring)).toBe(true);
});
