import * as fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { SiteSlots, slotCount } from './site-slots.ts';

test('the sites of version 1 keep their slots', async () => {
  const world = await startS3TestServer();
  onTestFinished(() => world.close());
  const golden = fs.readFileSync(new URL('golden/site-ports-1.json', import.meta.url), 'utf8');
  for (const [name, text] of Object.entries<string>(JSON.parse(golden)))
    await world.objects.records.put({ kind: 'site-port', owner: '', name }, text);
  const slots = new SiteSlots(world.objects, systemClock);
  expect([
    await slots.ensure({ api: 'swift', account: 'AUTH_blue', container: 'Old pages' }),
    await slots.ensure({ api: 's3', account: 'AUTH_blue', container: 'blog' }),
    await slots.ensure({ api: 's3', account: 'AUTH_red', container: 'blog' }),
  ]).toEqual([300, 1, 0]);
});

test("once all ports have been used, a site takes that of another project's deleted container", async () => {
  const world = await startS3TestServer();
  onTestFinished(() => world.close());
  const { containers, records } = world.objects;
  await containers.create({ account: 'AUTH_red', name: 'kept' });
  for (let slot = 300; slot < slotCount; slot++) {
    const text = slot === 350 ? 'AUTH_red/deleted' : 'AUTH_red/kept';
    await records.put({ kind: 'site-port', owner: '', name: String(slot) }, text);
  }
  const slots = new SiteSlots(world.objects, systemClock);
  const claim = async (name: string) => {
    await containers.create({ account: 'AUTH_blue', name, metadata: { 'web-index': 'a.html' } });
    return await slots.ensure({ api: 'swift', account: 'AUTH_blue', container: name });
  };
  expect(await claim('first')).toBe(350);
  await expect(claim('second')).rejects.toThrow(withCode('no-site-address'));
});
