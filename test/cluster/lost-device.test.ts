/** Kills and freezes storage processes under load. Clients see no error and lose no write. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { pileus } from '../support/cloud.ts';
import { cloudStatus } from '../support/light-clouds.ts';
import { SplitCloud } from '../support/split-cloud.ts';
import { ObjectLoad } from './object-load.ts';

const firstSeed = Number(process.env.PILEUS_TEST_SEED ?? 1);

let cloud: SplitCloud;

const front = () => join(cloud.folder, 'front');
const status = () => cloudStatus({ data: front() });
const untilMissed = () =>
  until(status, ({ devices }) => devices.some(({ state }) => state !== 'ok'));
/** The next process may stop only after this one is back: a quorum is two of three replicas. */
const untilBack = () =>
  until(status, ({ devices }) => devices.every(({ state }) => state === 'ok'));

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

/** Runs the steps under load, which must progress after each. Any error status fails the test. */
async function under(
  container: string,
  seed: number,
  ...steps: readonly (() => Promise<unknown>)[]
): Promise<ObjectLoad> {
  const load = new ObjectLoad(container, firstSeed + seed);
  load.restMs = 200;
  const stop = new AbortController();
  const running = load.run(await cloud.session(), 8, stop.signal);
  const writesGoOn = () => {
    const before = load.acknowledged;
    return until(() => load.acknowledged > before + 20);
  };
  await writesGoOn();
  for (const step of steps) {
    await step();
    await writesGoOn();
  }
  stop.abort();
  await running;
  expect(await load.check(await cloud.session())).toEqual([]);
  return load;
}

test('clients see no error when a storage process is killed', async () => {
  const load = await under('killed', 0, () => cloud.killNine('storage-2'), untilMissed);
  await cloud.startProcess('storage-2', ['storage']);
  await untilBack();
  expect(await load.check(await cloud.session())).toEqual([]);
});

test('clients see no error when a storage process is frozen and resumed', async () => {
  const send = (signal: NodeJS.Signals) => async () => cloud.signal('storage-3', signal);
  await under('frozen', 1, send('SIGSTOP'), untilMissed, send('SIGCONT'), untilBack);
});

test('doctor names a device whose log was deleted, and a restart refills it', async () => {
  const untilHealthy = () => until(status, ({ healthy }) => healthy);
  await untilHealthy();
  const log = join(cloud.folder, 'storage-1/devices/d1/log');
  const load = await under(
    'emptied',
    2,
    async () => fs.renameSync(log, `${log}.gone`),
    untilMissed,
  );
  const { stdout } = await pileus(['doctor', '--data', front()]);
  expect(stdout).toMatch(
    /device d1 is failed: .*d1\/log.* was deleted.*\n +→ .*mount it again and restart storage-1/,
  );
  await cloud.killNine('storage-1');
  await cloud.startProcess('storage-1', ['storage']);
  expect((await untilHealthy()).devices[0]?.rows).toBeGreaterThan(0);
  expect(await load.check(await cloud.session())).toEqual([]);
});
