/** Follows docs/operator/separate-roles.md on three booted Debian systems. */
// @covers docs/operator/separate-roles.md
// @needs root mmdebstrap runc iproute2 curl

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { noise } from '#common/testing/noise';
import { until } from '#common/testing/until';
import { type CloudInfo, root, run, runOk, scratchFolder } from '../support/cloud.ts';
import { BootedRoot } from './booted-root.ts';
import { DebianRoot } from './debian-root.ts';

const scratch = scratchFolder('machines');
const page = fs.readFileSync(join(root, 'docs/operator/separate-roles.md'), 'utf8');
const network = `pileus-machines-${process.pid}`;
const names = ['first', 'second', 'third'] as const;
type Name = (typeof names)[number];
const machines = new Map<Name, BootedRoot>();
const body = noise(300_000, 'kept while machines come and go ');

/** The page's commands for a machine, from the comment with this text to the next empty line. */
function printed(words: string): string {
  const [, lines] = page.split(`\n# ${words}`);
  if (lines === undefined) throw new Error(`the page has no "${words}"`);
  return lines.slice(lines.indexOf('\n') + 1).split(/\n(?:\n|```)/)[0] ?? '';
}

/** The command of a row of the page's table. */
function rowOf(goal: string): string {
  const command = new RegExp(`^\\| ${goal} \\| `.concat('`([^`]+)`'), 'm').exec(page)?.[1];
  if (command === undefined) throw new Error(`the page has no row "${goal}"`);
  return command;
}

function machine(name: Name): BootedRoot {
  const found = machines.get(name);
  if (found === undefined) throw new Error(`${name} is not booted`);
  return found;
}

const type = (name: Name, lines: string) =>
  machine(name).runOk('env', 'PILEUS_INSTALLS=no', 'sh', '-ec', lines);
/** Runs the command in a shell that has run the page's first line. */
const typeLater = (line: string) =>
  type('first', `${printed('first machine, 10').split('\n')[0]}\n${line}`);

async function boot(name: Name, at: number): Promise<void> {
  const debian = await DebianRoot.make(join(scratch, name), ['systemd-sysv', 'dbus', 'libatomic1']);
  for (const disk of ['a', 'b']) fs.mkdirSync(debian.path('disks', disk), { recursive: true });
  // The systems have no network access.
  fs.copyFileSync(process.execPath, debian.path('usr/bin/node'));
  const manager = debian.path('etc/systemd/system.conf.d');
  fs.mkdirSync(manager, { recursive: true });
  fs.writeFileSync(join(manager, 'no.conf'), '[Manager]\nDefaultEnvironment=PILEUS_INSTALLS=no\n');
  const shares = { '/opt/pileus': root };
  const booted = await BootedRoot.boot(debian, join(scratch, `${name}-run`), {
    hostname: name,
    shares,
  });
  machines.set(name, booted);
  const pid = `${await booted.pid()}`;
  const wire = ['link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', pid];
  await runOk('ip', ['-n', network, ...wire]);
  await runOk('ip', ['-n', network, 'link', 'set', name, 'master', 'switch', 'up']);
  await onNetworkOf(name, 'ip', 'address', 'add', `10.0.0.${at}/24`, 'dev', 'eth0');
  await onNetworkOf(name, 'ip', 'link', 'set', 'eth0', 'up');
}

/** Runs a local program in that machine's network namespace. */
async function onNetworkOf(name: Name, ...command: string[]): Promise<string> {
  return await runOk('nsenter', ['--net', '--target', `${await machine(name).pid()}`, ...command]);
}

async function request(method: string, path: string, ...more: string[]): Promise<string> {
  const { admin, endpoints } = JSON.parse(await typeLater('./pileus up --json')) as CloudInfo;
  const ask = (...args: string[]) => onNetworkOf('first', 'curl', '--silent', '--fail', ...args);
  const user = ['-H', `X-Auth-User: ${admin.project}:${admin.username}`];
  const key = ['-H', `X-Auth-Key: ${admin.password}`];
  const headers = await ask('--include', ...user, ...key, endpoints.swift_auth_v1 ?? '');
  const [url, token] = ['X-Storage-Url', 'X-Auth-Token'].map(
    (name) => new RegExp(`^${name}: (.*)\\r$`, 'im').exec(headers)?.[1],
  );
  return await ask('--request', method, '-H', `X-Auth-Token: ${token}`, ...more, `${url}${path}`);
}

/** Nodes connect on their own, within about a second. */
const untilHere = (...wanted: Name[]) =>
  until(
    () => typeLater('./pileus node list'),
    (list) => wanted.every((name) => new RegExp(`^${name} .* here since`, 'm').test(list)),
  );

const expectData = async () => expect(await request('GET', '/kept/object')).toBe(body.toString());

beforeAll(async () => {
  await runOk('ip', ['netns', 'add', network]);
  await runOk('ip', ['-n', network, 'link', 'add', 'switch', 'type', 'bridge']);
  await runOk('ip', ['-n', network, 'link', 'set', 'switch', 'up']);
  for (const [at, name] of names.entries()) await boot(name, at + 1);
});
afterAll(async () => {
  for (const booted of machines.values()) await booted.kill();
  await run('ip', ['netns', 'delete', network]);
  fs.rmSync(scratch, { recursive: true, force: true });
});

test('two machines join a cloud with data, and one leaves it', async () => {
  const smaller = printed('first machine, 10').replace(
    'replicas: 3 }',
    'replicas: 3, partPower: 6 }',
  );
  const tokens = [...(await type('first', smaller)).matchAll(/pileus join (\S+) --host/g)].map(
    ([, one]) => one,
  );
  expect(tokens).toHaveLength(2);
  await request('PUT', '/kept');
  const file = join(scratch, 'object');
  fs.writeFileSync(file, body);
  await request('PUT', '/kept/object', '--upload-file', file);

  const join2 = printed('second machine, 10');
  await type('second', join2.replace('TOKEN', tokens[0] ?? ''));
  await type('third', join2.replace('TOKEN', tokens[1] ?? '').replace('10.0.0.2', '10.0.0.3'));
  await untilHere('second', 'third');
  const said = await typeLater(printed('first machine: new devices'));
  expect(said).toMatch(/^second +10\.0\.0\.2:8090 +d2,d3 .* here since/m);
  expect(said).toMatch(/^third +10\.0\.0\.3:8090 +d4,d5 .* here since/m);
  expect(said).not.toContain('cannot be stopped');
  await expectData();

  // `may-stop` refuses until the copies were compared.
  const [mayStop = '', stop = ''] = rowOf('Stop a machine for a while').split(' && ssh second ');
  await until(
    () => typeLater(`${mayStop} 2>&1 || true`),
    (answer) => answer === 'second may be stopped.',
    { timeoutMs: 600_000 },
  );
  await type('second', stop);
  await expectData();
  await type('second', stop.replace('stop', 'start'));
  await untilHere('second', 'third');

  // The row says to add `--force` if fewer than three machines remain.
  await typeLater(rowOf('Remove a machine').replace('ring apply', '$& --force'));
  await type('second', stop);
  expect(await typeLater('./pileus node list')).not.toContain('second');
  await until(
    () => typeLater('./pileus status || true'),
    (status) => status.startsWith('healthy'),
    { timeoutMs: 600_000 },
  );
  await expectData();
});
