import * as fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '#common';
import { startS3TestServer } from '../s3/testing/s3-test-server.ts';
import { SiteSlots } from './site-slots.ts';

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
