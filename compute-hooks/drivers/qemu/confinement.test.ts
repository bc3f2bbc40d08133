/** The limits on a compromised QEMU process. */
// @needs root servers
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { silentLogger, systemClock, systemNet } from '#common';
import { guestUser } from '../guest-user.ts';
import { qemuArguments } from './arguments.ts';
import { Qemu } from './qemu.ts';

const id = '5f0c3c56-3a0e-4d54-9a53-0d7a2b1f9e11';
const spec = {
  id,
  name: 'caged',
  vcpus: 1,
  memoryMib: 32,
  disks: [],
  ports: [],
  configDrive: Buffer.alloc(2048),
};
const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-cage-'));
const guests = join(folder, 'guests');
const qemu = new Qemu({
  folder: guests,
  accelerator: 'tcg',
  consoleBytesMax: 1024 * 1024,
  net: systemNet,
  clock: systemClock,
  log: silentLogger,
});
const inIt = (...path: string[]) => join(guests, id, ...path);

beforeAll(async () => {
  fs.writeFileSync(join(folder, 'secret'), 'of the cloud', { mode: 0o644 });
  await qemu.start(spec, new AbortController().signal);
});
afterAll(async () => {
  await qemu.remove(id);
  await qemu.close();
  fs.rmSync(folder, { recursive: true, force: true });
});

test('QEMU runs as its own user, without privileges and with a seccomp filter', () => {
  const pid = fs.readFileSync(inIt('pid'), 'utf8');
  const status = fs.readFileSync(`/proc/${pid}/status`, 'utf8');
  const field = (name: string) => new RegExp(`^${name}:[ \\t]*(.*)$`, 'm').exec(status)?.[1];
  const user = String(guestUser(id));
  expect(field('Uid')?.split('\t')).toEqual([user, user, user, user]);
  expect(field('Gid')?.split('\t')).toEqual([user, user, user, user]);
  expect(field('Groups')?.trim()).toBe('');
  expect([field('CapEff'), field('CapBnd')]).toEqual(['0000000000000000', '0000000000000000']);
  expect([field('NoNewPrivs'), field('Seccomp')]).toEqual(['1', '2']);
  expect(fs.readFileSync(`/proc/${pid}/environ`, 'latin1').split('\0').length).toBe(2);
});

test("QEMU cannot read the cloud's files or change its own configuration", () => {
  const user = guestUser(id);
  const who = [`--reuid=${user}`, `--regid=${user}`, '--clear-groups'];
  const tries = (script: string) =>
    spawnSync('setpriv', [...who, 'sh', '-c', script], { cwd: inIt(), encoding: 'utf8' }).status;
  expect(tries('test -r config.iso')).toBe(0);
  expect(tries('test -S run/qmp')).toBe(0);
  for (const path of ['../../secret', join(folder, 'secret'), 'console.log', 'pid'])
    expect(tries(`cat ${path}`), path).not.toBe(0);
  for (const attempt of ['echo > pid', 'ln -s /etc/shadow places.json', 'mv run gone', 'rm pid'])
    expect(tries(attempt), attempt).not.toBe(0);
});

test('a socket that QEMU replaces with a link is refused', async () => {
  const server = createServer();
  await systemNet.listen(server, { path: join(folder, 'control.sock') });
  fs.rmSync(inIt('run', 'serial'));
  fs.symlinkSync(join(folder, 'control.sock'), inIt('run', 'serial'));
  await expect(qemu.open(id, 'serial')).rejects.toMatchObject({ code: 'not-the-guests' });
  fs.rmSync(inIt('run', 'serial'));
  fs.linkSync(join(folder, 'control.sock'), inIt('run', 'serial'));
  await expect(qemu.open(id, 'serial')).rejects.toMatchObject({ code: 'not-the-guests' });
  server.close();
});

test("other users cannot read the secrets of a guest's disks", () => {
  const disk = {
    id,
    device: 'vda',
    bootIndex: 0,
    readOnly: false,
    serial: id,
    socketPath: '/run/nbd.sock',
    exportName: 'a-secret',
  };
  expect(qemuArguments({ ...spec, disks: [disk] }, 'tcg', 'max').join(' ')).not.toContain(
    'a-secret',
  );
});
