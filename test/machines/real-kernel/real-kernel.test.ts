/**
 * The Debian package on a Debian 13 server under QEMU: its own kernel and modules, systemd, cgroups
 * v2, Docker's firewall settings, the installer's /etc/hosts, and Debian's own Open vSwitch and OVN
 * services running. Each test continues from the state that the previous one leaves.
 */
// @covers tools/debian tools/systemd common/confinement
// @needs root guest demo mmdebstrap iproute2 python3-swiftclient awscli jq libnbd-bin
import * as fs from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { Finding } from '../../../cli/doctor/finding.ts';
import { builtPackage } from '../../install/built-package.ts';
import { greeting, tour } from '../../install/readme-tour.ts';
import { scratchFolder } from '../../support/cloud.ts';
import { Machine } from './machine.ts';
import { buildMachineDisk, clientAddress, machineName } from './machine-disk.ts';

vi.setConfig({ testTimeout: 3_600_000, hookTimeout: 3_600_000 });

const folder = scratchFolder('kernel');
const machine = new Machine(folder);
const emulated = { timeoutMs: 900_000 };
let cwd = '';

beforeAll(async () => {
  await buildMachineDisk(folder, await builtPackage());
  await machine.boot();
});
afterAll(async () => {
  await machine.destroy();
  fs.rmSync(folder, { recursive: true, force: true });
});

async function asUser(script: string): Promise<string> {
  const env = { AWS_EC2_METADATA_DISABLED: 'true' };
  return (await machine.onClient(`. data/openrc\n${script}`, { cwd, env })).trim();
}

const inGuest = (command: string): Promise<string> =>
  asUser(`./pileus server ssh web <<< '${command}'`);

/** Prepares a folder whose `./pileus` runs on the machine. */
async function prepareUser(): Promise<void> {
  cwd = fs.mkdtempSync(join(folder, 'user-'));
  const files = {
    'data/openrc': await machine.runOk('cat /var/lib/pileus/openrc'),
    pileus: `#!/bin/sh\nexec ssh -F ${machine.sshConfig} machine pileus "$@"\n`,
  };
  fs.mkdirSync(join(cwd, 'data'));
  for (const [name, text] of Object.entries(files))
    fs.writeFileSync(join(cwd, name), text, { mode: 0o755 });
}

async function runTour(): Promise<void> {
  // The machine's clock falls behind, and S3 signatures expire.
  await machine.runOk(`date -s @${Math.floor(Date.now() / 1000)}; pileus clock confirm`);
  const printed = await asUser(tour);
  expect(printed).toContain(greeting);
  expect(printed).toContain('export-size: 1073741824');
  expect(printed).toContain('guest 42');
  await until(async () => expect(await inGuest('ls /dev/vd?')).toContain('/dev/vdb'), emulated);

  const status = JSON.parse(await machine.runOk('pileus status --json')) as CloudStatus;
  expect(Object.values(status.datapaths)).toEqual(['kernel']);
  expect(Object.values(status.accelerators)).toEqual(['tcg']);
  const datapath = await machine.runOk('ip netns exec $(basename /run/netns/pn-*) ovs-dpctl show');
  expect(datapath).toMatch(/^system@ovs-system:.*lookups: hit:[1-9].*: tap/s);
  expect(await machine.runOk('cat /sys/fs/cgroup/pileus-guests/*/cgroup.procs')).toMatch(/^\d+$/);
}

async function doctor(): Promise<{ found: Finding[]; warnings: string }> {
  const { stdout, stderr } = await machine.run('pileus doctor --json');
  return { found: JSON.parse(stdout), warnings: stderr };
}

test("the service starts, and the README's tour runs on the kernel datapath", async () => {
  // With a provider network, for the test of bridges below.
  await machine.runOk(`echo 'network: {physicalNetworks: "physnet1:br-data"}' >/var/lib/pileus/settings.yaml
    systemctl enable --now pileus; ip link show ovs-system`);
  await prepareUser();
  await until(
    async () =>
      expect(await asUser('openstack image list -f value')).toContain('pileus-guest active'),
    emulated,
  );
  await runTour();
});

test('doctor reports the FORWARD policy, and network.outsideAccess lets guests pass it', async () => {
  const ping = `ping -c 2 -W 5 ${clientAddress} >/dev/null; echo $?`;
  expect(await inGuest(ping)).toBe('1');
  const { found, warnings } = await doctor();
  expect(found).toMatchObject([{ what: expect.stringContaining('FORWARD policy is DROP') }]);
  expect(warnings).toContain('/dev/kvm does not exist');
  await machine.runOk(`pileus settings set network.guestRanges ${clientAddress}`);
  await machine.runOk('pileus settings set network.outsideAccess true');
  await until(async () => expect(await inGuest(ping)).toBe('0'), emulated);
  // The machine has no resolver.
  const [remedy] = (await doctor()).found;
  await machine.runOk(remedy?.do.replace('ADDRESS', clientAddress) ?? 'false');
  expect((await doctor()).found).toEqual([]);
});

test('firewall rules return after a flush, in a form that iptables can read', async () => {
  await machine.runOk('nft -f /etc/nftables.conf; iptables -P FORWARD DROP');
  await until(
    async () => expect(await machine.runOk('nft list tables')).toContain('pileus_px_'),
    emulated,
  );
  await until(
    async () =>
      expect(await machine.runOk('iptables -S')).toMatch(/-i br-data -o br-data .*ACCEPT/),
    emulated,
  );
});

test('after a reboot the data is there, and the tour runs again', async () => {
  await machine.reboot();
  expect(await machine.runOk('systemctl is-system-running --wait')).toBe('running');
  await until(
    async () => expect(await inGuest(`ping -c 2 -W 5 ${clientAddress}`)).toContain(' 0% packet'),
    emulated,
  );
  expect(await machine.runOk('cat /var/lib/pileus/guests/*/console.log')).toContain('Power down');
  expect(await asUser('swift download first hello.txt -o -')).toBe(greeting);
  // Frees the tour's names.
  await asUser(`./pileus volume detach disk operator
    ./pileus volume delete disk
    swift delete first
    ./pileus server delete web --with-volume --yes`);
  await prepareUser();
  await runTour();
});

test('down --all shuts the guest down and leaves no process, device or firewall rule', async () => {
  expect(await machine.runOk('pileus down --all')).toBe('Shutting down 1 server.\nStopped.');
  expect(await machine.runOk('cat /var/lib/pileus/guests/*/console.log')).toContain('Power down');
  const left = await machine.runOk('ps -eo args; ip netns; ip -br link; nft list ruleset');
  expect(left).not.toMatch(/pileus|qemu|^p[nmx]-/m);
});

test("doctor reports a host name that Debian's /etc/hosts maps to loopback", async () => {
  await machine.runOk(`sed -i 's/"127.0.0.1"/"${machineName}"/' /var/lib/pileus/pileus.json`);
  expect(JSON.stringify((await doctor()).found)).toContain('loopback address 127.0.1.1');
});

test('tunnels between two hosts work on both datapaths under the DROP policy', async () => {
  await build({
    entryPoints: [join(import.meta.dirname, 'tunnels.ts')],
    outfile: join(folder, 'tunnels.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['@node-rs/*'],
    banner: {
      js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);",
    },
  });
  await machine.onClient(
    `scp -F ${machine.sshConfig} ${folder}/tunnels.mjs machine:/usr/lib/pileus/`,
  );
  const printed = await machine.runOk(
    'cd /usr/lib/pileus; .runtime/node_modules/*/bin/node tunnels.mjs',
  );
  expect(printed).toBe('system reaches netdev\nsystem reaches system');
});
