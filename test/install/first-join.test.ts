/**
 * The first `pileus join` installs the programs for failover. A machine that has run other tests
 * would hide a missing package, so this one is minimal.
 */
// @covers failover/managed common/system
// @needs root mmdebstrap
import * as fs from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { freePortBase, scratchFolder } from '../support/cloud.ts';
import { copySources } from './built-package.ts';
import { DebianRoot } from './debian-root.ts';

const scratch = scratchFolder('first-join');
fs.chmodSync(scratch, 0o755);
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

test('a minimal Debian system with pyOpenSSL gets failover', async () => {
  const debian = await DebianRoot.make(scratch, ['npm', 'git']);
  const env = { ...debian.connect(), DEBIAN_FRONTEND: 'noninteractive', HOME: '/root' };
  const type = async (line: string) => {
    const ran = await debian.run('sh', ['-ec', line], { timeoutMs: 900_000, cwd: '/', env });
    if (ran.code !== 0) throw new Error(`${line}: ${ran.code}\n${ran.stdout}\n${ran.stderr}`);
    return ran.stdout;
  };
  const pileus = (name: string, words: string) =>
    type(`/opt/pileus/pileus ${words} --data /srv/${name}`);
  await copySources(debian.path('opt/pileus'));
  fs.mkdirSync(debian.path('srv/first'));
  fs.writeFileSync(debian.path('srv/first/settings.yaml'), 'control: { failover: true }\n');
  try {
    await debian.withPackages(async () => {
      // Patroni's etcd client uses it if it is there.
      await type('apt-get update && apt-get install -y --no-install-recommends python3-openssl');
      await pileus('first', `up --only storage --port-base ${await freePortBase()}`);
      const { token } = JSON.parse(await pileus('first', 'invite --json'));
      await pileus('second', `join ${token} --name second --port-base ${await freePortBase()}`);
    });
    expect(await pileus('first', 'failover status')).toContain('PostgreSQL, run by Pileus');
  } finally {
    for (const name of ['second', 'first']) await pileus(name, 'down');
  }
}, 1_800_000);
