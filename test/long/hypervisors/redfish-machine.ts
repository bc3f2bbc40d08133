/** An empty QEMU machine with sushy-tools as its BMC. A tap device represents its VLAN. */

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ensureRamdisk } from '#cloud/baremetal/deploy-ramdisk';
import { installPythonPackages } from '#common/testing/program-cache';
import { until } from '#common/testing/until';
import { hostNames } from '#hosts/registry';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { freePortBase, runOk, type TestCloud } from '../../support/cloud.ts';
import { environmentOf } from '../../support/openstack-client.ts';
import type { Libvirtd } from './libvirtd.ts';

const mac = '52:54:00:12:34:56';
const password = 'bmc-secret-4711';
const diskBytes = 192 * 2 ** 20;

export type RedfishMachine = Awaited<ReturnType<typeof startRedfishMachine>>;

export async function startRedfishMachine(libvirtd: Libvirtd) {
  const bin = join(
    await installPythonPackages(['sushy-tools==1.3.0'], { seesSystemPackages: true }),
    'bin',
  );
  const file = (name: string) => join(libvirtd.folder, name);
  const port = await freePortBase();
  const tap = `metal${port}`;
  const disks = [file('a.raw'), file('b.raw')] as const;
  await runOk('ip', ['tuntap', 'add', tap, 'mode', 'tap']);
  await runOk('truncate', [`--size=${diskBytes}`, disks[0]]);
  // Too small for the image, and no multiple of the size in which disks are erased.
  fs.writeFileSync(disks[1], Buffer.alloc(5 * 2 ** 20 + 512, 'previous owner'));
  fs.writeFileSync(
    file('machine.xml'),
    `<domain type="qemu"><name>metal</name><memory unit="MiB">256</memory><os><type arch="x86_64">hvm</type></os>
      <features><acpi/></features><devices><controller type="usb" model="none"/><memballoon model="none"/>
      <disk type="file"><source file="${disks[0]}"/><target dev="vda"/></disk>
      <disk type="file"><source file="${disks[1]}"/><target dev="sda" bus="sata"/></disk>
      <interface type="ethernet"><mac address="${mac}"/><target dev="${tap}" managed="no"/><model type="virtio"/>
        <driver><host csum="off" gso="off" tso4="off" tso6="off" ecn="off" ufo="off"/></driver></interface>
      <serial type="file"><source path="${file('console')}" append="on"/></serial><video><model type="vga"/></video>
      <rng model="virtio"><backend model="random">/dev/urandom</backend></rng>
    </devices></domain>`,
  );
  fs.writeFileSync(file('console'), '');
  await libvirtd.virsh('define', file('machine.xml'));
  // The emulator keeps virtual media there.
  await libvirtd.virsh('pool-create-as', 'default', 'dir', '--target', file('media'), '--build');
  const digest = await runOk(join(bin, 'python'), [
    '-c',
    `import bcrypt; print(bcrypt.hashpw(b'${password}', bcrypt.gensalt(4)).decode())`,
  ]);
  fs.writeFileSync(file('users'), `admin:${digest}`);
  fs.writeFileSync(
    file('sushy.py'),
    `SUSHY_EMULATOR_AUTH_FILE = '${file('users')}'\nSUSHY_EMULATOR_STATE_DIR = '${file('sushy')}'\n`,
  );
  const log = fs.openSync(file('sushy.log'), 'a');
  const args = [
    '--config',
    file('sushy.py'),
    '--interface',
    '127.0.0.1',
    '--port',
    String(port),
    '--libvirt-uri',
    libvirtd.uri,
  ];
  const emulator = spawn(join(bin, 'sushy-emulator'), args, {
    stdio: ['ignore', log, log],
    env: { TMPDIR: libvirtd.folder },
  });
  await until(
    async () => fs.readFileSync(file('sushy.log'), 'utf8'),
    (text) => text.includes('Running on'),
  );
  return {
    bmc: `http://127.0.0.1:${port}`,
    password,
    mac,
    tap,
    disks,
    console: () => fs.readFileSync(file('console'), 'latin1'),
    isErased: () =>
      disks
        .map((path) => fs.readFileSync(path))
        .every((bytes) => bytes.equals(Buffer.alloc(bytes.length))),
    remove: async () => {
      emulator.kill();
      await runOk('ip', ['link', 'delete', tap]);
    },
  };
}

async function runScript(cloud: TestCloud, machine: RedfishMachine, script: string): Promise<void> {
  const [HOST = ''] = hostNames(1);
  const variables = {
    BMC: machine.bmc,
    BMC_PASSWORD: password,
    MAC: mac,
    INTERFACE: machine.tap,
    HOST,
  };
  await runOk('bash', ['-ec', script], {
    env: { ...environmentOf(cloud), ...variables },
    timeoutMs: 850_000,
  });
}

const guide = (section: string) => scriptOf('operator/bare-metal.md', section);

/** Runs a section of the guide as printed, after `setup`. */
export const followGuide = (
  cloud: TestCloud,
  machine: RedfishMachine,
  section: string,
  setup = '',
) => runScript(cloud, machine, `${setup}\n${guide(section)}`);

/** Enrolls the machine without booting it. */
export async function enrollUncleaned(cloud: TestCloud, machine: RedfishMachine): Promise<void> {
  await ensureRamdisk();
  const script = guide('Enroll a node').replace(/.* inspect .*/, '');
  await runScript(cloud, machine, script.replace('--driver redfish', '$& --no-automated-clean'));
}
