/** One storage process is killed, another time frozen, under load: nothing acknowledged is lost, clients see no error. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/data-folder';
import type { CloudStatus } from '#server/cloud-types';
import { call } from '#server/control/client';
import { pileus } from '../support/cloud.ts';
import { SplitCloud } from '../support/split-cloud.ts';
import { ObjectLoad } from './object-load.ts';

let cloud: SplitCloud;

beforeAll(async () => {
  cloud = await SplitCloud.start('lost-device');
  const { url, token } = await cloud.session();
  for (const container of ['killed', 'frozen', 'emptied']) {
    expect(
      (await fetch(`${url}/${container}`, { method: 'PUT', headers: { 'x-auth-token': token } }))
        .status,
    ).toBe(201);
  }
});

afterAll(() => cloud.remove());

/** Runs load while a storage process is away; any error status in it fails the run. */
async function under(
  container: string,
  seed: number,
  away: { begin(): Promise<void>; end?(): Promise<void> },
): Promise<ObjectLoad> {
  const load = new ObjectLoad(container, seed);
  const stop = new AbortController();
  const running = load.run(await cloud.session(), 8, stop.signal);
  await sleep(1000);
  const before = load.acknowledged;
  await away.begin();
  // Work goes on meanwhile.
  await until(
    async () => load.acknowledged - before,
    (more) => more > 20,
  );
  await away.end?.();
  stop.abort();
  await running;
  expect(await load.check(await cloud.session())).toEqual([]);
  return load;
}

test('killed', async () => {
  const load = await under('killed', 1, {
    begin: async () => {
      cloud.signal('storage-2', 'SIGKILL');
      await sleep(4000);
    },
  });
  await cloud.startProcess('storage-2', ['storage']);
  // The next one may only leave when this one is asked again: of three copies two must be there.
  const front = dataFolder(join(cloud.folder, 'front'));
  await until(
    async () => (await call(front, 'status')) as CloudStatus,
    ({ devices }) => devices.every(({ state }) => state === 'ok'),
  );
  expect(await load.check(await cloud.session())).toEqual([]);
});

test('frozen, then thawed', async () => {
  const load = await under('frozen', 2, {
    begin: async () => {
      cloud.signal('storage-3', 'SIGSTOP');
      await sleep(8000);
    },
    end: async () => {
      cloud.signal('storage-3', 'SIGCONT');
      await sleep(1000);
    },
  });
  expect(await load.check(await cloud.session())).toEqual([]);
});

test('its log is deleted: doctor names the device, and a restart refills it', async () => {
  const front = dataFolder(join(cloud.folder, 'front'));
  const untilHealthy = () =>
    until(
      async () => (await call(front, 'status')) as CloudStatus,
      ({ healthy }) => healthy,
    );
  await untilHealthy();
  const log = join(cloud.folder, 'storage-1/devices/d1/log');
  const load = await under('emptied', 3, { begin: async () => fs.renameSync(log, `${log}.gone`) });
  const { stdout } = await pileus(['doctor', '--data', front.root]);
  expect(stdout).toMatch(
    /device d1 is failed: .*d1\/log.* was deleted.*\n +→ mount the disk again/,
  );
  await cloud.killNine('storage-1');
  await cloud.startProcess('storage-1', ['storage']);
  expect((await untilHealthy()).devices[0]?.rows).toBeGreaterThan(0);
  expect(await load.check(await cloud.session())).toEqual([]);
});
