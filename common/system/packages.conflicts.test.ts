/** Installing packages removes none. A script stands in for apt-get. */
// @needs apt
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { distribution, distributionOf, isProvided } from './distribution.ts';
import { applyInstallSetting } from './environment.ts';
import { ensurePackages, installPackages } from './packages.ts';

const conflict = `cat <<END
The following packages will be REMOVED:
  containerd.io
  docker-ce
The following NEW packages will be installed:
  example
END
echo 'E: Packages need to be removed but remove is disabled.' >&2; exit 100`;

let folder: string;
const addProgram = (name: string, script: string) =>
  fs.writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
const fakeApt = (script: string) =>
  addProgram('apt-get', `[ "$1" = install ] || exit 0\necho "$*" >>${folder}/calls\n${script}`);
const calls = () => fs.readFileSync(join(folder, 'calls'), 'utf8').trim().split('\n');

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'pileus-packages-'));
  vi.stubEnv('PILEUS_INSTALLS', undefined);
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  vi.spyOn(distribution, 'installer', 'get').mockReturnValue('apt');
  vi.spyOn(process, 'getuid').mockReturnValue(0);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  addProgram('dpkg-query', `[ "$2" = present ] && printf '\\nStatus: install ok installed\\n'`);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  fs.rmSync(folder, { recursive: true });
});

const ways = [
  ['in the background', (names: string[]) => installPackages(names)],
  ['in the foreground', async (names: string[]) => ensurePackages(names, 'a test')],
] as const;

test.each(ways)('%s, apt gets --no-remove and only missing packages', async (_title, install) => {
  fakeApt('');
  await install(['present', 'example']);
  await install(['present']);
  expect(calls()).toEqual([expect.stringMatching(/ --no-remove .*=\d+ example$/)]);
});

test.each(ways)('%s, the error names the conflicting packages', async (_title, install) => {
  fakeApt(conflict);
  await expect(install(['example'])).rejects.toMatchObject({
    code: 'packages-conflict',
    message: expect.stringContaining('it would remove containerd.io, docker-ce.'),
  });
  for (const call of calls()) expect(call).toContain('--no-remove');
});

test.each(ways)('%s, the error has the cause that dpkg gave', async (_title, install) => {
  fakeApt(`cat >&2 <<END
dpkg: error processing archive example.deb (--unpack):
 No space left on device
E: Sub-process /usr/bin/dpkg returned an error code (1)
END
exit 100`);
  await expect(install(['example'])).rejects.toThrow(/\(--unpack\): No space left on device; E:/);
});

test.each(ways)('%s, cloud.installPackages: false names the command', async (_title, install) => {
  fakeApt('');
  applyInstallSetting({ installPackages: false });
  await expect(install(['example'])).rejects.toThrow(/as root: .* example$/);
  expect(fs.existsSync(join(folder, 'calls'))).toBe(false);
});

test('a package is not needed when all of its programs are present', () => {
  expect(isProvided('runc', folder)).toBe(false);
  for (const name of ['runc', 'ssh', 'example']) addProgram(name, '');
  expect(['runc', 'openssh-client', 'example'].filter((name) => isProvided(name, folder))).toEqual([
    'runc',
  ]);
});

test('the printed command and the launcher pass --no-remove', () => {
  expect(distributionOf('ID=debian').install(['runc'])).toContain(' --no-remove ');
  const launcher = fs.readFileSync(join(import.meta.dirname, '../..', 'pileus'), 'utf8');
  const commands = launcher.match(/apt-get install .*/g) ?? [];
  expect(commands).not.toEqual([]);
  for (const command of commands) expect(command).toContain('--no-remove');
});
