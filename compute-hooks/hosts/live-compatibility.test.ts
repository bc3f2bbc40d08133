import { afterAll, beforeAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { incompatibility, recordedCpu, type VirtualCpu } from '../drivers/compatibility.ts';
import type { HostCapabilities } from '../drivers/driver.ts';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';

const haswell: VirtualCpu = {
  accelerator: 'kvm',
  type: 'host',
  vendor: 'GenuineIntel',
  brand: 'Haswell',
  family: 6,
  model: 60,
  stepping: 4,
  level: 13,
  xlevel: 8,
  addressBits: 46,
  pmu: false,
  features: ['avx2', 'movbe', 'sse2'],
};
const hostWith = (cpu: Partial<VirtualCpu> = {}): HostCapabilities => ({
  fullCpu: { ...haswell, ...cpu },
  bootFeatures: cpu.features ?? haswell.features,
  cpuModels: ['host'],
  machineTypes: ['pc-q35-7.2'],
});

let cloud: ComputeCloud;
let id: string;
const call = (method: string, path: string, body?: object) =>
  cloud.call('admin', method, path, body, '2.93');
const migrate = (host: string | null) =>
  call('POST', `/servers/${id}/action`, { 'os-migrateLive': { host, block_migration: 'auto' } });

async function equip(host: string, capabilities: HostCapabilities | undefined): Promise<void> {
  Object.assign(cloud.hypervisors.get(host) ?? {}, { capabilities });
  await cloud.reconcile();
}

async function boot(more: object): Promise<void> {
  const server = { name: 'web', imageRef: imageId, flavorRef: '1', networks: 'none', ...more };
  id = (await call('POST', '/servers', { server })).body.server.id;
  await cloud.settled();
}

async function location(): Promise<string> {
  await cloud.settled();
  const { server } = (await call('GET', `/servers/${id}`)).body;
  return `${server.status} on ${server['OS-EXT-SRV-ATTR:host']}`;
}

beforeAll(async () => {
  cloud = await startComputeCloud({ hosts: ['one', 'old', 'two'] });
  await equip('one', hostWith());
  await equip('old', hostWith({ features: ['sse2'] }));
  await boot({ host: 'one' });
});
afterAll(() => cloud.close());

test.each([
  ['features avx2', hostWith({ features: ['movbe', 'sse2'] })],
  ['vendor is AuthenticAMD', hostWith({ vendor: 'AuthenticAMD' })],
  ['accelerator is tcg', hostWith({ accelerator: 'tcg' })],
  ['39 physical address bits', hostWith({ addressBits: 39 })],
  ['machine type pc-q35-7.2', { ...hostWith(), machineTypes: ['pc-q35-6.2'] }],
  ['CPU model host', { ...hostWith(), cpuModels: [] }],
  ['does not report its CPU features', undefined],
])('refuses a live migration and a drain: %s', async (reason, capabilities) => {
  await equip('two', capabilities);
  for (const host of ['two', null])
    expect((await migrate(host)).body.badRequest.message).toContain(reason);
  expect((await cloud.emptying.plan('one'))[0]?.reason).toContain(reason);
  expect(await location()).toBe('ACTIVE on one');
});

test('chooses the compatible host, and lets the guest return from a newer CPU', async () => {
  await equip('two', hostWith({ model: 85, features: [...haswell.features, 'avx512f'] }));
  await migrate(null);
  expect(await location()).toBe('ACTIVE on two');
  await migrate(null);
  expect(await location()).toBe('ACTIVE on one');
  await call('POST', `/servers/${id}/action`, { migrate: { host: 'old' } });
  expect(await location()).toBe('VERIFY_RESIZE on old');
});

test('requires the same processor model for host-passthrough', async () => {
  await equip('one', hostWith({ pmu: true }));
  await boot({ host: 'one' });
  expect((await migrate('two')).body.badRequest.message).toContain('host-passthrough');
});

test('schedules a flavor that requires a CPU trait onto a host with the feature', async () => {
  const extra_specs = { 'trait:HW_CPU_X86_AVX512F': 'required' };
  await call('POST', '/flavors/2/os-extra_specs', { extra_specs });
  await boot({ flavorRef: '2' });
  expect(await location()).toBe('ACTIVE on two');
  expect(cloud.hypervisors.get('two')?.guests.get(id)?.spec.cpuFeatures).toEqual(['avx512f']);
});

test('rejects a CPU record that would add options to the command line', () => {
  for (const field of ['type', 'vendor', 'brand'])
    expect(() => recordedCpu({ cpu: JSON.stringify({ ...haswell, [field]: 'a,vmx=on' }) })).toThrow(
      withCode('bad-cpu-record'),
    );
});

test('a guest continues on a QEMU that has dropped pcommit', () => {
  const cpu = JSON.stringify({ ...haswell, features: [...haswell.features, 'pcommit'] });
  expect(incompatibility({ cpu }, hostWith())).toBeUndefined();
});
