/**
 * A guest's command line. Paths are relative to its folder, so that they stay short and nothing of the data folder shows. Everybody on the machine can
 * read it, so the secrets that disks are opened by are in a file beside it.
 */
import { basename } from 'node:path';
import type { GuestDisk, GuestPort, GuestSpec, Places } from '../driver.ts';
import { memorySize } from './dirty-tracking.ts';

export type Accelerator = 'kvm' | 'tcg';

export const files = {
  /** What the process itself may write to. */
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
  /** There while its file systems may stand still. */
  frozen: 'frozen',
  /** The program's own socket: the one that its path must have space for. */
  stream: 'stream',
  said: 'qemu.log',
} as const;

export const agentDevice = 'agent';

/** Numbers of what is handed to the process open, behind the usual three. */
export const handed = { console: 3, disks: 4 } as const;

/**
 * cloud-init looks for the metadata service only in machines of this name; with another one an ordinary image starts without its user's key.
 * https://docs.cloud-init.io/en/latest/reference/datasources/openstack.html
 */
const productOf = (id: string) =>
  `type=1,manufacturer=OpenStack Foundation,product=OpenStack Nova,uuid=${id},serial=${id},family=Virtual Machine`;

/** "q35" is another machine in each version of QEMU: memory from a running guest fits the one that it began with only. */
function machineOf({ places = {} }: GuestSpec): string {
  const { machine = '' } = places;
  return /^pc-q35-[a-z0-9.-]{1,32}$/.test(machine) ? machine : 'q35';
}

/** Free slots on the bus for what is plugged in later. */
const slots = 16;

export function qemuArguments(spec: GuestSpec, accelerator: Accelerator, cpu: string): string[] {
  return [
    ...['-name', `guest=${spec.id},debug-threads=on`],
    ...['-uuid', spec.id],
    ...['-machine', `${machineOf(spec)},accel=${accelerator},usb=off,vmport=off`],
    ...['-smbios', productOf(spec.id)],
    ...['-cpu', cpu],
    ...['-smp', String(spec.vcpus)],
    ...['-m', `size=${memorySize(spec, accelerator === 'tcg')}`],
    // Nothing but what is named here: no default disks, NICs or drives.
    ...['-nodefaults', '-no-user-config'],
    ...['-rtc', 'base=utc,driftfix=slew'],
    ...['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny'],
    ...['-add-fd', `fd=${handed.console},set=1`],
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
    ...slotArguments(),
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
}

function slotArguments(): string[] {
  return Array.from({ length: slots }, (_, at) => {
    // Eight ports share one device number: functions of it.
    const [device, part] = [0x10 + Math.floor(at / 8), at % 8];
    const many = part === 0 ? ',multifunction=on' : '';
    return [
      '-device',
      `pcie-root-port,id=slot${at},chassis=${at + 1},port=${at},addr=0x${device.toString(16)}.${part}${many}`,
    ];
  }).flat();
}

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

/** Names of what belongs to a disk or port; QEMU takes letters, digits and `-._`, at most 31 of them for nodes. */
export const nodeOf = (diskId: string): string => `d${diskId.replaceAll('-', '').slice(2)}`;
export const diskName = (diskId: string): string => `disk-${diskId}`;
export const netOf = (portId: string): string => `net-${portId}`;
export const portName = (portId: string): string => `port-${portId}`;

/** A program that restarts is waited for: the guest's disk stands still meanwhile instead of failing. */
const reconnectS = 3600;

export function blockDevice(disk: GuestDisk) {
  return {
    driver: 'nbd',
    'node-name': nodeOf(disk.id),
    server: { type: 'unix', path: `/proc/self/fd/${handed.disks}/${basename(disk.socketPath)}` },
    export: disk.exportName,
    'reconnect-delay': reconnectS,
    'read-only': disk.readOnly,
    discard: 'unmap',
    'detect-zeroes': 'unmap',
    cache: { direct: false, 'no-flush': false },
  };
}

/** The disks a guest begins with, as QEMU reads them from a file. */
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

/** As much as virtio has space for. */
export const serialOf = (disk: GuestDisk): string => disk.serial.slice(0, 20);

/** Slots behind the fixed ones: disks by their letter, ports after the highest. */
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

/** Gives each device its place, or the first slot that is free; slots 0 to 2 have the fixed ones. */
export function withSlots(args: readonly string[], places: Places = {}): string[] {
  const taken = new Set(Object.values(places));
  const free = slotNames.slice(3).filter((slot) => !taken.has(slot));
  return args.map((value, at) => {
    if (args[at - 1] !== '-device' || !value.startsWith('{')) return value;
    const device = JSON.parse(value) as { readonly id: string };
    return JSON.stringify({ ...device, bus: places[device.id] ?? free.shift() });
  });
}

export const slotNames: readonly string[] = Array.from({ length: slots }, (_, at) => `slot${at}`);
