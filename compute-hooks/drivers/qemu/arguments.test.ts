import { expect, test } from 'vitest';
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
