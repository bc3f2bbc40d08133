/** Firewall and device scenarios, which `host/shared-host.test.ts` runs in private namespaces. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { systemClock as clock, systemRandom } from '#common';
import { firewallProblems } from '../host/firewall/diagnosis.ts';
import { filtersBridges } from '../host/firewall/forwarding.ts';
import { pluggedPorts, plugPort } from '../host/host-network.ts';
import { HostSwitch } from '../host/switch.ts';
import { tearDownNetworks } from '../host/teardown.ts';
import { SwitchUpkeep } from '../host/upkeep.ts';
import { sh, tryCommand } from './lab.ts';

const netOf = (pid: number) => fs.readlinkSync(`/proc/${pid}/ns/net`);
assert.notEqual(netOf(process.pid), netOf(process.ppid), 'start this under unshare --mount --net');
sh('mount -t tmpfs tmpfs /run && mount -t sysfs sysfs /sys');

const options = {
  folder: '/run/net/h',
  hostname: 'h',
  tag: 'abc123',
  central: '/run/none.sock',
  clock,
  external: () => '172.24.4.1/24',
};
const host = new HostSwitch({
  ...options,
  namespace: 'pn-abc123',
  ownNamespace: true,
  uplink: { bridge: 'pb-test', device: 'up0', address: '10.255.0.1', prefixLength: 24 },
});
const check = () => new SwitchUpkeep(host).check();

async function movesAnOlderSwitchIntoTheNamespace(): Promise<void> {
  const older = new HostSwitch(options);
  await older.ensure();
  const port = { id: '0123abcd-01', macAddress: '02:00:00:00:00:01', mtu: 1400, deviceId: 'a' };
  const { tap } = await plugPort(older, port);
  await host.ensure();
  assert.match(await host.tool('ip', '-br', 'link'), new RegExp(tap));
  assert.equal((await pluggedPorts(host))[0]?.tap, tap);
  assert.match(sh('ip -br address show type veth'), /px-abc123.*172\.24\.4\.1/);
}

async function restoresTheInputFilter(): Promise<void> {
  const rules = sh('nft list ruleset');
  assert.match(rules, /drop/);
  for (const change of ['flush ruleset', 'flush table inet pileus_px_abc123']) {
    sh(`nft ${change}`);
    assert.equal(await check(), 1);
    assert.equal(sh('nft list ruleset'), rules);
  }
}

async function bridgesUnderADropPolicy(): Promise<void> {
  sh(`set -e; ip netns add peer; ip link add peer master pb-test up type veth peer name eth0 netns peer
    ip -n peer address add 10.255.0.2/24 dev eth0; ip -n peer link set eth0 up
    nft 'table inet filter { chain forward { type filter hook forward priority 0; policy drop; }; }'`);
  const ping = async (seconds: number) =>
    (await tryCommand(`ip netns exec peer ping -c 1 -w ${seconds} 10.255.0.1`)).ok;
  if (filtersBridges()) assert.equal(await ping(1), false);
  await check();
  assert.equal(await ping(200), true);
  assert.equal(await check(), 0);
}

async function diagnosesTheDropPolicy(): Promise<void> {
  const [problem] = await firewallProblems();
  assert.match(problem?.cause ?? '', /FORWARD policy is DROP/);
  sh(problem?.remedy ?? 'false');
  assert.deepEqual(await firewallProblems(), []);
}

async function tearsDownFromTheFolderAlone(): Promise<void> {
  sh('ip link delete peer && ip netns add pm-abc123-0');
  assert.equal(await tearDownNetworks('/run/net', clock, systemRandom), 3);
  assert.ok(host.daemons.every(({ pid }) => pid === undefined));
  assert.doesNotMatch(sh('ip -br link; ip netns; nft list ruleset'), /abc123|pb-test/);
}

try {
  await movesAnOlderSwitchIntoTheNamespace();
  await restoresTheInputFilter();
  await bridgesUnderADropPolicy();
  await diagnosesTheDropPolicy();
  await tearsDownFromTheFolderAlone();
  process.stdout.write('passed');
} finally {
  await host.stop();
}
