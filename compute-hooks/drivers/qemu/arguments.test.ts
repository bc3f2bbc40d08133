import { expect, test } from 'vitest';
import { devicesMax } from '../device-limits.ts';
import type { GuestSpec } from '../driver.ts';
import { qemuArguments } from './arguments.ts';

const spec: GuestSpec = {
  id: '11111111-1111-4111-8111-111111111111',
  name: 'web',
  vcpus: 1,
  memoryMib: 64,
  disks: [],
  ports: [],
  configDrive: undefined,
};
const argument = (name: string, of: GuestSpec = spec) => {
  const args = qemuArguments(of, 'tcg', 'max');
  return args[args.indexOf(name) + 1];
};

test('the product name identifies the machine as an OpenStack guest', () => {
  expect(argument('-smbios')).toContain('product=OpenStack Nova,');
  expect(argument('-smbios')).toContain(`uuid=${spec.id}`);
});

test('a guest that resumes from memory state keeps its machine type', () => {
  const machineOf = (machine: string) => argument('-machine', { ...spec, places: { machine } });
  expect(argument('-machine')).toMatch(/^q35,/);
  expect(machineOf('pc-q35-7.2')).toMatch(/^pc-q35-7\.2,/);
  for (const name of ['pc-q35-rhel9.4.0', 'pc-q35-noble']) expect(machineOf(name)).toContain(name);
  // The value comes from another host, and is not trusted.
  expect(machineOf('pc-q35-7.2,dumpdtb=/tmp/x')).toMatch(/^q35,/);
});

test('an emulated guest boots with padded memory, and every guest keeps its size when it moves', () => {
  expect(argument('-m')).toBe('size=65544K');
  expect(argument('-m', { ...spec, places: { memory: 'padded' } })).toBe('size=65544K');
  expect(argument('-m', { ...spec, places: {} })).toBe('size=64M');
  expect(argument('-m', { ...spec, memoryMib: 8192 })).toBe('size=8192M');
  expect(qemuArguments(spec, 'kvm', 'max')).toContain('size=64M');
});

const disks = Array.from({ length: devicesMax + 1 }, (_, at) => ({
  id: `id${at}`,
  device: 'vda',
  bootIndex: undefined,
  socketPath: 'nbd',
  exportName: 'disk',
  readOnly: false,
  serial: String(at),
}));

function hardwareOf(of: Partial<GuestSpec>) {
  const args = qemuArguments({ ...spec, ...of }, 'tcg', 'max');
  const devices = args.filter((_, at) => args[at - 1] === '-device');
  const plugged = devices.filter((one) => one.startsWith('{')).map((one) => JSON.parse(one));
  return {
    buses: devices.filter((one) => /^(pcie-root-port|pci-bridge),/.test(one)),
    slots: plugged.map(({ bus = 'root', addr = '' }) => `${bus} ${addr}`.trim()),
  };
}

test('every device of a full server has a slot of its own, and so has a rescue disk', () => {
  const { slots } = hardwareOf({ disks });
  expect(new Set(slots).size).toBe(disks.length);
  expect([slots[0], slots[12], slots[13], slots.at(-1)]).toEqual([
    'slot3',
    'slot15',
    'bridge 1',
    'bridge 1f',
  ]);
});

test('a guest that resumes from memory state keeps its slots on the bridge', () => {
  const places = { bridge: 'pci-bridge', 'disk-id0': 'bridge.26', 'disk-id1': 'slot9' };
  const { buses, slots } = hardwareOf({ disks: disks.slice(0, 2), places });
  expect(buses).toEqual(hardwareOf({}).buses);
  expect(slots).toEqual(['bridge 1a', 'slot9']);
});

test('a guest of release 0.3 resumes without a bridge', () => {
  const { buses, slots } = hardwareOf({ disks: disks.slice(0, 14), places: {} });
  expect(buses).toEqual(hardwareOf({}).buses.slice(0, 16));
  expect(buses.at(-1)).toBe('pcie-root-port,id=slot15,chassis=16,port=15,addr=0x11.7');
  // That release put the devices for which it had no slot on the root bus.
  expect(slots.slice(12)).toEqual(['slot15', 'root']);
});
