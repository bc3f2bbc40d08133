/** The guide to libvirt and QEMU hosts. QEMU opens every disk, so the guest needs no system. */
// @covers docs/user docs/operator
// @needs root servers qemu-utils qemu-block-extra libvirt libvirt-daemon libvirt-daemon-driver-qemu

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { launcher, TestCloud } from '../../support/cloud.ts';
import { Libvirtd } from '../hypervisors/libvirtd.ts';

/** The host has the `openrc`, and not the data folder that it names. */
const before = `. data/openrc; PILEUS_DATA=$PWD/elsewhere
virsh create /dev/stdin --paused <<<"$guest"; virsh define /dev/stdin <<<"$guest"
mkdir -p /var/lib/libvirt/images; qemu-img create -f qcow2 /var/lib/libvirt/images/web.qcow2 8M
sed 's/guest1/web/; s|<uuid>.*</uuid>||' <<<"$guest" | virsh define /dev/stdin
virsh attach-disk web /var/lib/libvirt/images/web.qcow2 vda --subdriver qcow2 --config`;
const guest = `<domain type='qemu'><name>guest1</name><uuid>${'1'.repeat(32)}</uuid>
  <memory unit='MiB'>64</memory><os><type>hvm</type></os><features><acpi/></features><devices/></domain>`;

const after = `virsh domblklist guest1 | grep -c '^ vd' | sed 's/^/attached: /'
virsh destroy guest1; virsh start guest1 --paused
virsh qemu-monitor-command guest1 --hmp info block | grep -c 'Attached to' | sed 's/^/started: /'
virsh destroy guest1
for options in '' --iscsi '--iscsi --read-only'; do
  disk=$(./pileus volume export plain $options --snippet qemu)
  printf 'info block\\nquit\\n' | qemu-system-x86_64 -display none -monitor stdio $disk
done`;

test('user/kvm-hosts.md', async () => {
  const cloud = await TestCloud.start('kvm-hosts', 'cloud: { partPower: 6 }', [
    '--only',
    'storage',
  ]);
  onTestFinished(() => cloud.remove());
  const libvirt = await new Libvirtd().start();
  onTestFinished(() => libvirt.remove());
  const cwd = dirname(cloud.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const script = [`guest="${guest}"`, before, scriptOf('user/kvm-hosts.md'), after];
  const output = await libvirt.sh(script.join('\n'), cwd);
  expect(output).toContain('web-data is vdb of web.');
  expect(output).toContain('attached: 3');
  expect(output).toContain('started: 3');
  expect(output.match(/^pileus-\w{8}: .*(nbd|iscsi)/gm)).toHaveLength(4);
});
