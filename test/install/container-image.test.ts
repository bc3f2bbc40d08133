/** The container image under runc, with default privileges and with those that servers need. */
// @covers Dockerfile tools/container
// @needs root guest mmdebstrap umoci runc openssh-client

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type CloudInfo, freePortBase, scratchFolder } from '../support/cloud.ts';
import { builtImage } from './built-package.ts';
import { Container } from './container.ts';
import { chooseAccelerator, serverAnswers, storeAndRead, writeVolume } from './first-use.ts';

const scratch = scratchFolder('container');
const data = join(scratch, 'data');
const ordinary = { rights: [], devices: [], data };
const rights = ['NET_ADMIN', 'SYS_ADMIN'];
const devices = ['/dev/net/tun', '/dev/kvm'].filter((path) => fs.existsSync(path));
let container: Container;
let command: string[];

beforeAll(async () => {
  chooseAccelerator(data);
  container = await Container.of(await builtImage(), join(scratch, 'bundle'));
  const host = ['--host', '127.0.0.1', '--port-base', `${await freePortBase()}`];
  command = ['up', '--foreground', ...host];
});
afterAll(async () => {
  await container?.stop('KILL');
  fs.rmSync(scratch, { recursive: true, force: true });
});

const infoOf = async () => JSON.parse(await container.runOk('pileus', 'up', '--json')) as CloudInfo;

test('with default privileges it serves objects and volumes, and explains why networks are off', async () => {
  await container.start({ ...ordinary, command });
  const info = await infoOf();
  await storeAndRead(info);
  const size = ['--size', '8MiB', '--export', '--json'];
  const volume = await container.runOk('pileus', 'volume', 'create', '--name', 'disk', ...size);
  await writeVolume((JSON.parse(volume) as { nbd: string }).nbd);
  const status = await container.runOk('pileus', 'status');
  expect(status).toMatch(/^healthy/);
  expect(status.match(/^Unavailable: .*/gm)).toEqual([
    expect.stringMatching(
      /^Unavailable: networks: this container does not .*; start it with --cap-add/,
    ),
  ]);
  await container.stop();
});

test('with more privileges it runs reachable servers, also after a restart', async () => {
  const chosen = { ...ordinary, rights, devices, command };
  await container.start(chosen);
  expect(await serverAnswers(await infoOf(), scratch)).toBe('42');
  await container.stop('KILL');
  await container.start(chosen);
  await until(
    () => container.runOk('pileus', 'network', 'status'),
    (status) => status.startsWith('networks are connected'),
  );
});
