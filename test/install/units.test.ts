/** The Debian package's services under systemd, on a minimal system. */
// @covers tools/systemd
// @needs root guest mmdebstrap runc

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { scratchFolder } from '../support/cloud.ts';
import { BootedRoot } from './booted-root.ts';
import { builtPackage } from './built-package.ts';
import { DebianRoot } from './debian-root.ts';

const scratch = scratchFolder('units');
const install = ['dpkg', '--install', '/root/pileus.deb'];
let debian: DebianRoot;
let machine: BootedRoot;

beforeAll(async () => {
  debian = await DebianRoot.make(join(scratch, 'root'), ['systemd-sysv', 'dbus', 'libatomic1']);
  fs.copyFileSync(await builtPackage(), debian.path('root/pileus.deb'));
  machine = await BootedRoot.boot(debian, join(scratch, 'first'));
});
afterAll(async () => {
  await machine?.kill();
  fs.rmSync(scratch, { recursive: true, force: true });
});

/** Waits until the service is healthy under a new PID, and returns that PID. */
async function healthy(unit: string, before = '0'): Promise<string> {
  const mainPid = ['systemctl', 'show', '--value', '--property', 'MainPID', unit];
  const pid = await until(
    () => machine.runOk(...mainPid),
    (found) => found !== '0' && found !== before,
  );
  await until(
    () => machine.run('pileus', 'status'),
    ({ stdout }) => stdout.startsWith('healthy'),
  );
  // It has not restarted meanwhile.
  expect(await machine.runOk(...mainPid)).toBe(pid);
  return pid;
}

const ownerOf = (pid: string) => machine.runOk('stat', '--format', '%U', `/proc/${pid}`);
const stateOf = async (unit: string) =>
  (await machine.run('systemctl', 'is-active', unit)).stdout.trim();
const volumes = async () =>
  (JSON.parse(await machine.runOk('pileus', 'volume', 'list', '--json')) as unknown[]).length;

test('the service starts, and returns after a restart, a crash, an upgrade and a reboot', async () => {
  const unit = 'pileus-objects';
  await machine.runOk(...install);
  await machine.runOk('systemctl', 'enable', '--now', unit);
  const first = await healthy(unit);
  expect(await ownerOf(first)).toBe('pileus');
  await machine.runOk('pileus', 'volume', 'create', '--name', 'disk', '--size', '8MiB');

  await machine.runOk('systemctl', 'restart', unit);
  const second = await healthy(unit, first);
  await machine.runOk('systemctl', 'kill', '--signal=KILL', unit);
  const third = await healthy(unit, second);
  await machine.runOk(...install);
  await healthy(unit, third);

  await machine.powerOff();
  machine = await BootedRoot.boot(debian, join(scratch, 'second'));
  await healthy(unit);
  expect(await volumes()).toBe(1);
});

test('the root service takes over, stays stopped after a stop, and is removed with the package', async () => {
  await machine.runOk('systemctl', 'start', 'pileus');
  expect(await ownerOf(await healthy('pileus'))).toBe('root');
  // The two services exclude each other.
  expect(await stateOf('pileus-objects')).toBe('inactive');
  expect(await volumes()).toBe(1);

  await machine.runOk('pileus', 'down');
  await until(
    () => stateOf('pileus'),
    (state) => state === 'inactive',
  );
  await machine.runOk('systemctl', 'start', 'pileus');
  await healthy('pileus');

  await machine.runOk('dpkg', '--remove', 'pileus');
  expect(await stateOf('pileus')).toBe('inactive');
  // It exits 1 when there are none.
  const { stdout: units } = await machine.run('systemctl', 'list-unit-files', 'pileus*');
  expect(units).toMatch(/^0 unit/m);
  await machine.runOk('dpkg', '--purge', 'pileus');
  expect(fs.existsSync(debian.path('var/lib/pileus/pileus.json'))).toBe(true);
});
