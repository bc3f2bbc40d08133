/**
 * A guest's QEMU command line. Paths are relative to its folder, which keeps them short and hides
 * the data folder. Any user can read a command line, so disk secrets are in a file.
 */
import { basename } from 'node:path';
import type { GuestDisk, GuestPort, GuestSpec } from '../driver.ts';
import { memorySize } from './dirty-tracking.ts';
import { slotArguments, withSlots } from './slots.ts';
import type { UefiFiles } from './uefi.ts';

export type Accelerator = 'kvm' | 'tcg';

export const files = {
  /** The only folder that QEMU can write to. */
  own: 'run',
  monitor: 'run/qmp',
  screen: 'run/vnc',
  serial: 'run/serial',
  incoming: 'run/incoming',
  agent: 'run/agent',
  disks: 'disks.conf',
  console: 'console.log',
  configDrive: 'config.iso',
  pid: 'pid',
  places: 'places.json',
  memory: 'memory.state',
  /** Exists once release 0.6 or later has begun to load the guest's saved memory. */
  loading: 'memory.loading',
  /** Exists while the guest's file systems may be frozen. */
  frozen: 'frozen',
  /** Our own socket, whose path must fit the length limit. */
  stream: 'stream',
  said: 'qemu.log',
} as const;

export const agentDevice = 'agent';

/** The descriptors that QEMU inherits after the standard three. */
export const inheritedDescriptors = { console: 3, disks: 4 } as const;

/**
 * cloud-init queries the metadata service only on machines with this product name:
 * https://docs.cloud-init.io/en/latest/reference/datasources/openstack.html
 */
const productOf = (id: string) =>
  `type=1,manufacturer=OpenStack Foundation,product=OpenStack Nova,uuid=${id},serial=${id},family=Virtual Machine`;

/** "q35" differs between QEMU versions, and memory state fits only its original machine type. */
function machineOf({ places = {} }: GuestSpec): string {
  const { machine = '' } = places;
  return /^pc-q35-[a-z0-9.-]{1,32}$/.test(machine) ? machine : 'q35';
}

export function qemuArguments(spec: GuestSpec, accelerator: Accelerator, cpu: string): string[] {
  const args = [
    ...['-name', `guest=${spec.id},debug-threads=on`],
    ...['-uuid', spec.id],
    ...['-machine', `${machineOf(spec)},accel=${accelerator},usb=off,vmport=off`],
    ...['-smbios', productOf(spec.id)],
    ...['-cpu', cpu],
    ...['-smp', String(spec.vcpus)],
    ...['-m', `size=${memorySize(spec, accelerator === 'tcg')}`],
    ...['-nodefaults', '-no-user-config'],
    ...['-rtc', 'base=utc,driftfix=slew'],
    ...['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny'],
    ...['-add-fd', `fd=${inheritedDescriptors.console},set=1`],
    ...['-chardev', `socket,id=monitor,path=${files.monitor},server=on,wait=off`],
    ...['-mon', 'chardev=monitor,mode=control'],
    ...[
      '-chardev',
      `socket,id=serial,path=${files.serial},server=on,wait=off,logfile=/dev/fdset/1,logappend=on`,
    ],
    ...['-device', 'isa-serial,chardev=serial,index=0'],
    ...['-vnc', `unix:${files.screen}`],
    ...['-device', 'VGA,vgamem_mb=16'],
    ...['-object', 'rng-random,id=rng,filename=/dev/urandom'],
    ...slotArguments(spec.places),
    ...['-device', 'virtio-rng-pci,rng=rng,bus=slot0'],
    ...['-device', 'virtio-balloon-pci,id=balloon,bus=slot1'],
    ...['-chardev', `socket,id=${agentDevice},path=${files.agent},server=on,wait=off`],
    // On the root bus, where it takes no slot.
    ...['-device', 'virtio-serial-pci,id=channels,bus=pcie.0,addr=0x8'],
    ...['-device', `virtserialport,chardev=${agentDevice},name=org.qemu.guest_agent.0`],
    ...['-readconfig', files.disks],
    ...spec.disks.flatMap((disk) => ['-device', JSON.stringify(diskDevice(disk))]),
    ...spec.ports.flatMap((port) => [
      ...['-netdev', JSON.stringify(netDevice(port))],
      ...['-device', JSON.stringify(portDevice(port))],
    ]),
    ...(spec.configDrive === undefined ? [] : configDriveArguments()),
  ];
  return withSlots(args, spec.places);
}

export const uefiArguments = ({ code, variables }: UefiFiles): string[] => [
  ...['-drive', `if=pflash,unit=0,format=raw,readonly=on,file=${code}`],
  ...['-drive', `if=pflash,unit=1,format=raw,file=${basename(variables)}`],
];

function configDriveArguments(): string[] {
  return [
    ...['-device', 'virtio-scsi-pci,id=scsi,bus=slot2'],
    ...[
      '-blockdev',
      JSON.stringify({
        driver: 'raw',
        'node-name': 'config',
        'read-only': true,
        file: { driver: 'file', filename: files.configDrive },
      }),
    ],
    ...['-device', 'scsi-hd,drive=config,bus=scsi.0'],
  ];
}

/** QEMU names allow letters, digits and `-._`; node names have at most 31 characters. */
export const nodeOf = (diskId: string): string => `d${diskId.replaceAll('-', '').slice(2)}`;
export const diskName = (diskId: string): string => `disk-${diskId}`;
export const netOf = (portId: string): string => `net-${portId}`;
export const portName = (portId: string): string => `port-${portId}`;

/** While the NBD server restarts, the guest's I/O blocks instead of failing. */
const reconnectS = 3600;

export function blockDevice(disk: GuestDisk) {
  return {
    driver: 'nbd',
    'node-name': nodeOf(disk.id),
    server: {
      type: 'unix',
      path: `/proc/self/fd/${inheritedDescriptors.disks}/${basename(disk.socketPath)}`,
    },
    export: disk.exportName,
    'reconnect-delay': reconnectS,
    'read-only': disk.readOnly,
    discard: 'unmap',
    'detect-zeroes': 'unmap',
    cache: { direct: false, 'no-flush': false },
  };
}

export function disksFile(disks: readonly GuestDisk[]): string {
  return disks
    .map((disk) => {
      const fields = flat({ id: `disk-${nodeOf(disk.id)}`, if: 'none', ...blockDevice(disk) });
      return `[drive]\n${fields.map(([name, value]) => `  ${name} = "${value}"\n`).join('')}`;
    })
    .join('');
}

/** `{ a: { b: true } }` as `a.b` and `on`. */
function flat(value: object, before = ''): [string, string][] {
  return Object.entries(value).flatMap(([name, one]: [string, unknown]): [string, string][] => {
    if (typeof one === 'object' && one !== null) return flat(one, `${before}${name}.`);
    return [[before + name, typeof one === 'boolean' ? (one ? 'on' : 'off') : String(one)]];
  });
}

/** virtio limits the serial to 20 characters. */
export const serialOf = (disk: GuestDisk): string => disk.serial.slice(0, 20);

export function diskDevice(disk: GuestDisk): object {
  return {
    driver: 'virtio-blk-pci',
    id: diskName(disk.id),
    drive: nodeOf(disk.id),
    serial: serialOf(disk),
    ...(disk.bootIndex === undefined ? {} : { bootindex: disk.bootIndex + 1 }),
  };
}

export function netDevice(port: GuestPort): object {
  return {
    type: 'tap',
    id: netOf(port.id),
    ifname: port.tap,
    script: 'no',
    downscript: 'no',
    vnet_hdr: port.vnetHeader,
  };
}

export function portDevice(port: GuestPort): object {
  return {
    driver: 'virtio-net-pci',
    id: portName(port.id),
    netdev: netOf(port.id),
    mac: port.macAddress,
    host_mtu: port.mtu,
  };
}
