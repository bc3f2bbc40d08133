/** The data folder's file system fills up while the devices, on other disks, have space. */
// @needs root

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { runOk, type SwiftSession, scratchFolder, TestCloud } from '../support/cloud.ts';
import { cloudStatus, simulated } from '../support/light-clouds.ts';
import { printedCommands } from '../support/printed-advice.ts';

let cloud: TestCloud;
let session: SwiftSession;
const [disks, moved] = [scratchFolder('devices'), scratchFolder('moved')];
const inFolder = (...names: string[]) => join(cloud.data, ...names);

const swift = (method: string, path: string, body?: Buffer) =>
  fetch(`${session.url}/${path}`, {
    method,
    headers: { 'x-auth-token': session.token },
    ...(body && { body }),
  });

async function expectObjectsServed(): Promise<void> {
  const body = noise(200_000, 'x');
  expect((await swift('PUT', 'kept/object', body)).status).toBe(201);
  expect(body.equals(await (await swift('GET', 'kept/object')).bytes())).toBe(true);
}

function fill(): void {
  for (const path of ['filler', 'log/pileus.log', 'log/start.log'])
    expect(() => {
      for (;;) fs.appendFileSync(inFolder(path), Buffer.alloc(path === 'filler' ? 2 ** 20 : 1, 10));
    }).toThrow('ENOSPC');
}

beforeAll(async () => {
  const devices = ['a', 'b', 'c'].map((name) => join(disks, name));
  for (const path of devices) fs.mkdirSync(path);
  const settings = JSON.stringify(simulated({ cloud: { replicas: 3, processes: 'two' } }));
  const args = ['--only', 'storage', ...devices.flatMap((path) => ['--device', path])];
  cloud = await TestCloud.start('full-system-disk', settings, args);
  session = await cloud.session();
  await swift('PUT', 'kept');
  await until(() => fs.existsSync(inFolder('kept', 'reserve')));
  await cloud.down();
  await runOk('cp', ['-a', `${cloud.data}/.`, moved]);
  await runOk('mount', ['-t', 'tmpfs', '-o', 'size=160m', 'none', cloud.data]);
  await runOk('cp', ['-a', `${moved}/.`, cloud.data]);
  await cloud.restart();
});

afterAll(async () => {
  await cloud.down();
  await runOk('umount', ['--lazy', cloud.data]);
  await cloud.remove();
  for (const folder of [disks, moved]) fs.rmSync(folder, { recursive: true });
});

test('objects are served, also after a crash, and status names the full disk', async () => {
  fill();
  await expectObjectsServed();
  const { problems } = await until(
    () => cloudStatus(cloud),
    ({ healthy }) => !healthy,
  );
  expect(problems.join()).toContain(`file system of ${cloud.data}`);
  // The advice has no command: the test frees the space below.
  expect(printedCommands('free-space', problems.join())).toEqual([]);

  const killed = cloud.pidOf('data-plane');
  process.kill(killed, 'SIGKILL');
  await until(() => cloud.pidOf('data-plane') !== killed);
  await cloud.restart();
  await expectObjectsServed();

  fs.rmSync(inFolder('filler'));
  await until(async () => (await cloudStatus(cloud)).healthy);
});

test('deleted folders of logs, cursors and sockets come back without a restart', async () => {
  const pid = cloud.pidOf('data-plane');
  for (const name of ['log', 'replicator', 'run']) fs.rmSync(inFolder(name), { recursive: true });
  await expectObjectsServed();
  await until(() =>
    ['control.sock', 'api.sock'].every((name) => fs.existsSync(inFolder('run', name))),
  );
  expect((await cloudStatus(cloud)).healthy).toBe(true);
  expect((await fetch(cloud.info.endpoints.identity)).status).toBe(200);
  expect(cloud.pidOf('data-plane')).toBe(pid);
});
