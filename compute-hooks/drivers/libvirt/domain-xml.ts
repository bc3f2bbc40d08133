/** Domain XML (https://libvirt.org/formatdomain.html), named by server ID, with no user text. */
import { XMLBuilder } from 'fast-xml-parser';
import { diskLetters, disksMax } from '../device-limits.ts';
import type { GuestDisk, GuestPort, GuestSpec } from '../driver.ts';
import type { UefiFiles } from '../qemu/uefi.ts';

export type DomainType = 'kvm' | 'qemu' | 'xen';

export interface DomainPaths {
  disk(id: string): string;
  readonly configDrive: string;
  readonly consoleLog: string;
  readonly serial: string;
  readonly screen: string;
  readonly uefi?: UefiFiles | undefined;
}

const builder = new XMLBuilder({
  ignoreAttributes: false,
  attributeNamePrefix: '$',
  suppressEmptyNode: true,
});

export const toXml = (document: object): string => builder.build(document);

/** One more than a server's disks, for its rescue disk. */
export const letters = Array.from({ length: disksMax + 1 }, (_, at) => diskLetters(at));

export const inBootOrder = (disks: readonly GuestDisk[]): GuestDisk[] =>
  disks.toSorted((a, b) => (a.bootIndex ?? letters.length) - (b.bootIndex ?? letters.length));

const common = (type: string, { id, memoryMib, vcpus }: GuestSpec) => ({
  $type: type,
  name: id,
  uuid: id,
  memory: memoryMib * 1024,
  vcpu: vcpus,
});

const hvm = { $arch: 'x86_64', '#text': 'hvm' };

export const diskElement = (
  type: DomainType,
  disk: GuestDisk,
  location: { path: string; letter: string | undefined },
) => ({
  $type: 'block',
  source: { $dev: location.path },
  ...(disk.readOnly && { readonly: '' }),
  ...(type === 'xen'
    ? {
        driver: { $name: 'phy', $type: 'raw' },
        target: { $dev: `xvd${location.letter}`, $bus: 'xen' },
      }
    : {
        driver: {
          $name: 'qemu',
          $type: 'raw',
          $cache: 'none',
          $discard: 'unmap',
          $error_policy: 'stop',
        },
        target: { $dev: `vd${location.letter}`, $bus: 'virtio' },
        serial: disk.serial.slice(0, 20),
      }),
});

export const portElement = (type: DomainType, port: GuestPort) => ({
  $type: 'bridge',
  source: { $bridge: port.tap },
  mac: { $address: port.macAddress },
  ...(type !== 'xen' && {
    model: { $type: 'virtio' },
    mtu: { $size: port.mtu },
    alias: { $name: `ua-${port.id}` },
  }),
});

/**
 * The root bus has too few slots, and libvirt cannot hot-plug a bridge. In the last slot it does
 * not displace the NICs, which guests name after their slots.
 */
const pciBridge = {
  $type: 'pci',
  $index: 1,
  $model: 'pci-bridge',
  address: { $type: 'pci', $bus: 0, $slot: 31 },
};

export function localDomain(type: DomainType, spec: GuestSpec, paths: DomainPaths): string {
  const disk = inBootOrder(spec.disks).map((one, at) =>
    diskElement(type, one, { path: paths.disk(one.id), letter: letters[at] }),
  );
  const devices = { disk, interface: spec.ports.map((port) => portElement(type, port)) };
  const domain = {
    ...common(type, spec),
    os: { type: hvm, boot: { $dev: 'hd' } },
    features: { acpi: '', apic: '', pae: '' },
    clock: { $offset: 'utc' },
  };
  if (type === 'xen') {
    const serial = { $type: 'file', source: { $path: paths.consoleLog } };
    return toXml({ domain: { ...domain, devices: { ...devices, serial } } });
  }
  const configDrive = {
    $type: 'file',
    $device: 'cdrom',
    source: { $file: paths.configDrive },
    target: { $dev: 'hdc', $bus: 'ide' },
  };
  const { shares, quotaUs: quota, periodUs: period } = spec.cpu ?? {};
  return toXml({
    domain: {
      ...domain,
      os: {
        ...domain.os,
        type: { ...hvm, $machine: 'pc' },
        smbios: { $mode: 'sysinfo' },
        ...(paths.uefi && {
          loader: { $readonly: 'yes', $type: 'pflash', '#text': paths.uefi.code },
          nvram: paths.uefi.variables,
        }),
      },
      // cloud-init recognizes the cloud by this name.
      sysinfo: {
        $type: 'smbios',
        system: { entry: { $name: 'product', '#text': 'OpenStack Nova' } },
      },
      cpu: { $mode: type === 'kvm' ? 'host-model' : 'maximum' },
      cputune: { shares, quota, period },
      devices: {
        ...devices,
        disk: spec.configDrive === undefined ? disk : [...disk, configDrive],
        controller: [{ $type: 'usb', $model: 'none' }, pciBridge],
        serial: {
          $type: 'unix',
          source: { $mode: 'bind', $path: paths.serial },
          log: { $file: paths.consoleLog, $append: 'on' },
        },
        graphics: { $type: 'vnc', listen: { $type: 'socket', $socket: paths.screen } },
        video: { model: { $type: 'vga' } },
        rng: { $model: 'virtio', backend: { $model: 'random', '#text': '/dev/urandom' } },
      },
    },
  });
}

export const esxDomain = (
  spec: GuestSpec,
  names: { disks: readonly string[]; portGroups: readonly string[] },
): string =>
  toXml({
    domain: {
      ...common('vmware', spec),
      os: { type: hvm },
      devices: {
        controller: { $type: 'scsi', $index: 0, $model: 'vmpvscsi' },
        disk: names.disks.map(($file, at) => ({
          $type: 'file',
          source: { $file },
          target: { $dev: `sd${letters[at]}`, $bus: 'scsi' },
        })),
        interface: spec.ports.map((port, at) => ({
          $type: 'bridge',
          source: { $bridge: names.portGroups[at] },
          mac: { $address: port.macAddress },
          model: { $type: 'vmxnet3' },
        })),
      },
    },
  });
