/** Installs, uses, upgrades, removes and purges the Debian package on a minimal system. */
// @covers tools/debian
// @needs root guest mmdebstrap zsh fish groff
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CloudInfo, freePortBase, runOk, scratchFolder } from '../support/cloud.ts';
import { builtPackage } from './built-package.ts';
import { DebianRoot } from './debian-root.ts';
import { storeAndRead, writeVolume } from './first-use.ts';

const scratch = scratchFolder('debian');
let debian: DebianRoot;

beforeAll(async () => {
  const built = await builtPackage();
  debian = await DebianRoot.make(join(scratch, 'root'), ['libatomic1']);
  fs.copyFileSync(built, debian.path('tmp/pileus.deb'));
});
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

/** Runs a command as the service's user. */
const asPileus = (...args: string[]) =>
  debian.runOk('runuser', '-u', 'pileus', '--', 'pileus', ...args);

test('needs only libatomic1, serves objects and volumes, and is removed cleanly', async () => {
  const before = await debian.runOk('find', '/usr', '/etc', '/lib/');
  await debian.runOk('dpkg', '--install', '/tmp/pileus.deb');
  expect(await debian.runOk('pileus', '--version')).toMatch(/^\d+\.\d+\.\d+ \([0-9a-f]{8}\)\n$/);

  const portBase = await freePortBase();
  const info = JSON.parse(await asPileus('up', '--json', '--port-base', `${portBase}`));
  await storeAndRead(info as CloudInfo);
  const size = ['--size', '8MiB'];
  const volume = await asPileus(
    'volume',
    'create',
    '--name',
    'disk',
    ...size,
    '--export',
    '--json',
  );
  await writeVolume((JSON.parse(volume) as { nbd: string }).nbd);
  // The administrator needs no `--data`.
  expect(await debian.runOk('pileus', 'status')).toMatch(/^healthy/);

  // Both removing and purging keep the data.
  await debian.runOk('dpkg', '--remove', 'pileus');
  expect(fs.existsSync(`/proc/${info.pid}`)).toBe(false);
  const purged = await debian.run('dpkg', ['--purge', 'pileus']);
  expect(purged.stderr).toContain('/var/lib/pileus contains data and was kept');
  expect(fs.existsSync(debian.path('var/lib/pileus/pileus.json'))).toBe(true);
  const left = (await debian.runOk('find', '/usr', '/etc', '/lib/')).split('\n');
  const known = new Set(before.split('\n'));
  expect(left.filter((path) => !known.has(path) && !/^\/etc\/[^/]*-$/.test(path))).toEqual([]);
});

test('includes valid shell completions and a valid manual page', async () => {
  const share = debian.path('usr/share');
  await runOk('dpkg-deb', ['-x', debian.path('tmp/pileus.deb'), debian.folder]);
  const asked = `source ${share}/fish/vendor_completions.d/pileus.fish; complete -C 'pileus volume cl'`;
  expect(await runOk('fish', ['--no-config', '-c', asked])).toMatch(/^clone\t/);
  await runOk('zsh', ['-n', `${share}/zsh/vendor-completions/_pileus`]);
  await runOk('bash', ['-n', `${share}/bash-completion/completions/pileus`]);
  const page = ['-c', 'gunzip -c "$0" | groff -K utf8 -man -Tutf8 -ww -z 2>&1'];
  expect(await runOk('sh', [...page, `${share}/man/man1/pileus.1.gz`])).toBe('');
  const source = await runOk('gunzip', ['-c', `${share}/man/man1/pileus.1.gz`]);
  expect(source).toMatch(/console\\-address.*pileus server create/s);
});
