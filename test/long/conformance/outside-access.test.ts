/**
 * A guest resolves a name and fetches a page beyond its router, also after a restart of everything.
 * The cloud and the test host have network namespaces with no route to this machine.
 */
// @covers cloud/network/host
// @needs root guest networks openssh-client dnsmasq-base
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher, runOk, scratchFolder } from '../../support/cloud.ts';

const timeoutMs = 1_800_000;
const [host, outside] = [`access-${process.pid}-host`, `access-${process.pid}-outside`];
const [hostAddress, routerAddress, outsideAddress] = ['192.0.2.1', '192.0.2.2', '203.0.113.2'];
const cwd = scratchFolder('outside-access');
const servers: ChildProcess[] = [];

// `ip netns exec` would hide the namespaces that one command creates from the next.
const enter = (namespace: string) => `--net=/run/netns/${namespace}`;
const env = { HOME: cwd, PILEUS_DATA: join(cwd, 'data') };
const pileus = (...words: string[]) =>
  runOk('nsenter', [enter(host), launcher, ...words], { cwd, env, timeoutMs });
const inGuest = (script: string) => pileus('server', 'ssh', 'web', script);
const pageOf = (name: string) => inGuest(`timeout 20 wget -qO- http://${name}/ || echo no page`);

beforeAll(async () => {
  const wiring = `ip netns add ${host}; ip netns add ${outside}
    ip -n ${host} link add eth0 up type veth peer name eth0 netns ${outside}
    ip -n ${host} link set lo up; ip -n ${host} address add ${hostAddress}/24 dev eth0
    ip -n ${outside} link set eth0 up; ip -n ${outside} address add ${routerAddress}/24 dev eth0
    ip -n ${outside} address add ${outsideAddress} dev eth0
    ip -n ${host} route add ${outsideAddress} via ${routerAddress}`;
  await runOk('sh', ['-ec', wiring]);
  const names = `dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --local=/test/ --host-record=www.lab.test,${outsideAddress}`;
  const pages = `http.createServer(({ socket }, reply) => reply.end('Hello, ' + socket.remoteAddress)).listen(80, '${outsideAddress}')`;
  for (const command of [names.split(' '), [process.execPath, '-e', pages]])
    servers.push(spawn('nsenter', [enter(outside), ...command], { stdio: 'ignore' }));
  fs.mkdirSync(env.PILEUS_DATA);
  const settings = `network: { dnsServers: "${routerAddress}" }`;
  fs.writeFileSync(join(env.PILEUS_DATA, 'settings.yaml'), settings);
  await pileus('up');
}, timeoutMs);

afterAll(async () => {
  for (const server of servers) server.kill();
  await pileus('down', '--all', '--timeout', '0');
  for (const namespace of [host, outside]) await runOk('ip', ['netns', 'delete', namespace]);
  fs.rmSync(cwd, { recursive: true });
}, timeoutMs);

test('one setting opens the outside, and outlasts a restart', { timeout: timeoutMs }, async () => {
  await pileus('server', 'create', 'web', '--volume', '1GiB');
  expect(await pageOf(outsideAddress)).toBe('no page\n');
  await pileus('settings', 'set', 'network.outsideAccess', 'true');
  expect(await pageOf('www.lab.test')).toBe(`Hello, ${hostAddress}`);
  const bootId = '/proc/sys/kernel/random/boot_id';
  const firstBoot = await inGuest(`tee /mnt/vdb/boot <${bootId}`);

  await pileus('down', '--all');
  await pileus('up');
  await until(async () => expect(await inGuest('cat /mnt/vdb/boot')).toBe(firstBoot), {
    timeoutMs: timeoutMs / 3,
  });
  expect(await inGuest(`cat ${bootId}`)).not.toBe(firstBoot);
  expect(await pageOf('www.lab.test')).toBe(`Hello, ${hostAddress}`);
});
