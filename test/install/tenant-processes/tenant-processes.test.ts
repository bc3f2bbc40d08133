/**
 * Containers and network functions on Debian 13 under QEMU: its own kernel, systemd, cgroups v2,
 * and AppArmor with the profile that restricts bubblewrap. Each test continues from the state that
 * the previous one leaves.
 */
// @covers common/confinement
// @needs root guest mmdebstrap iproute2 curl openssh-client containerImages busybox dropbear-bin
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import { buildContainerImages } from '../../long/hypervisors/container-images.ts';
import { Machine } from '../../machines/real-kernel/machine.ts';
import { buildMachineDisk } from '../../machines/real-kernel/machine-disk.ts';
import { scratchFolder } from '../../support/cloud.ts';
import { builtPackage } from '../built-package.ts';
import { hardenedHost } from './hardened-host.ts';
import { MachineApi, type Site } from './machine-api.ts';

vi.setConfig({ testTimeout: 3_600_000, hookTimeout: 3_600_000 });

const folder = scratchFolder('tenants');
const machine = new Machine(folder);
const api = new MachineApi(machine, folder);
const emulated = { timeoutMs: 1_800_000 };
/** Outside the package's folder, the command does not default to the service's data. */
const data = '--data /var/lib/pileus';
const settings = {
  image: { guest: false },
  compute: { hypervisor: 'container' },
  cloud: { partPower: 6 },
};
let [image, webAddress] = ['', ''];
let home: Site;

beforeAll(async () => {
  await buildMachineDisk(folder, await builtPackage(), hardenedHost);
  await machine.boot();
});
afterAll(async () => {
  await machine.destroy();
  fs.rmSync(folder, { recursive: true, force: true });
});

test('the machine has cgroups v2, and AppArmor restricts bubblewrap', async () => {
  await machine.run('systemctl is-system-running --wait');
  expect(await machine.runOk('stat -f -c %T /sys/fs/cgroup')).toBe('cgroup2fs');
  const plain = await machine.run('bwrap --bind / / setpriv --reuid=65534 true');
  expect(plain.stderr).toContain('Operation not permitted');
  await machine.runOk(`echo '${JSON.stringify(settings)}' >/var/lib/pileus/settings.yaml
    systemctl enable --now pileus`);
});

test('a container is held to its memory, and the package with runc stays installed', async () => {
  await api.logIn();
  home = await api.site('10.1.0.0/24');
  image = await api.upload(
    (await buildContainerImages(fs.mkdtempSync(join(folder, 'image-')))).oci,
  );
  const greedy = (size: string) =>
    `dd if=/dev/zero of=/dev/null bs=${size} count=1; echo ${size} $?`;
  const web = await api.container(home, image, `${greedy('10M')}; ${greedy('100M')}; httpd -f`);
  webAddress = web.address;
  await until(async () => expect(await api.log(web.id)).toMatch(/^100M /m), emulated);
  expect(await api.log(web.id)).toMatch(/^10M 0$.*^100M 137$/ms);
  expect(await api.log(web.id)).not.toContain('level=warning');
  const selections = await machine.runOk('dpkg --get-selections conmon containerd.io runc');
  expect(selections).toMatch(/^conmon\s+install\ncontainerd.io\s+install$/);

  // The kernel charges inotify instances to this user. The request is NS_GET_OWNER_UID.
  const owner = await machine.runOk(`python3 -c 'import fcntl, sys
print(int.from_bytes(fcntl.ioctl(0, 0xb704, bytes(4)), sys.byteorder))' \\
    </proc/$(cat /run/pileus-containers/*/init.pid)/ns/user`);
  expect(Number(owner)).toBeGreaterThanOrEqual(0x5000_0000);
});

test('a load balancer carries traffic', async () => {
  const members = [{ address: webAddress, protocol_port: 80, subnet_id: home.subnetId }];
  const default_pool = { protocol: 'HTTP', lb_algorithm: 'ROUND_ROBIN', members };
  const { vip_address } = await api.create(
    '/load-balancer/v2/lbaas/loadbalancers',
    'loadbalancer',
    {
      vip_network_id: await api.idOf('networks', 'public'),
      listeners: [{ protocol: 'HTTP', protocol_port: 80, default_pool }],
    },
  );
  await until(
    async () => expect(await machine.runOk(`sleep 2; curl -sS -m 5 ${vip_address}`)).toBe('hello'),
    emulated,
  );
});

test("a VPN carries traffic, under the distribution's profile for strongSwan", async () => {
  const office = await api.site('10.2.0.0/24');
  await api.connect(home, office);
  const fetch = `until timeout 5 wget -qO- http://${webAddress}/; do sleep 5; done; sleep 1d`;
  const client = await api.container(office, image, fetch);
  await until(async () => expect(await api.log(client.id)).toMatch(/^hello$/m), emulated);
  expect(await machine.runOk('ps -C charon -o label=')).toContain('charon (enforce)');
});

test('each of their processes has limits, which systemd leaves in place', async () => {
  await machine.runOk('systemctl daemon-reload; systemctl daemon-reexec');
  for (const name of ['haproxy', 'charon', 'conmon', 'nbdfuse', 'qemu-storage-da']) {
    const limits = await machine.runOk(`for pid in $(pgrep -x ${name}); do
      cd /sys/fs/cgroup$(cut -d : -f 3 /proc/$pid/cgroup); echo $(cat memory.max cpu.max pids.max)
    done`);
    expect(limits, name).toMatch(/^(\d+ \d+ 100000 \d+\n?)+$/);
  }
  expect((await machine.run(`pileus doctor --json ${data}`)).stdout).not.toContain('bubblewrap');
});

test('down --all leaves no cgroup of a tenant', async () => {
  expect(await machine.runOk(`pileus down --all ${data}`)).toMatch(/^Stopped\.$/m);
  expect(await machine.runOk('find /sys/fs/cgroup/pileus-* -mindepth 1 -type d')).toBe('');
});
