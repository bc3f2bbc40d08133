import { expect, it } from 'vitest';
import type { Monitor, Sample } from '#cloud/metering';
import { VirtualClock } from '#common';
import type { MeasuredServer } from '#compute-hooks';
import { setUsage, usageMigrations } from '#core/usage';
import { TestDatabase } from '../../../core/state/testing/engines.ts';
import { cloudMonitors } from './monitors.ts';

async function seenBy(monitor: Monitor | undefined): Promise<Sample[]> {
  const samples: Sample[] = [];
  for await (const one of monitor?.look(new AbortController().signal) ?? []) samples.push(one);
  return samples;
}

const metersOf = (sample: Sample | undefined) =>
  Object.fromEntries((sample?.meters ?? []).map(({ name, value }) => [name, value]));

it('the cloud measures servers, volumes and containers', async () => {
  const database = new TestDatabase('sqlite');
  try {
    const state = await database.open([usageMigrations]);
    await state.transaction((tx) =>
      setUsage(tx, { kind: 'volume', id: 'v', projectId: 'p' }, { size_gib: 7, type: 'fast' }, 1),
    );
    const traffic = {
      incomingBytes: 1,
      incomingPackets: 2,
      outgoingBytes: 3,
      outgoingPackets: 4,
    };
    const disk = { readBytes: 5, readRequests: 6, writeBytes: 7, writeRequests: 8, errors: 0 };
    let cpuNs = 1_000_000_000;
    const server = (): MeasuredServer => ({
      id: 's',
      projectId: 'p',
      userId: 'u',
      name: 'web',
      host: 'h',
      imageId: null,
      zone: null,
      metadata: { 'metering.server_group': 'web' },
      flavor: { id: '1', name: 'f', vcpus: 2, memoryMib: 64, diskGib: 1, ephemeralGib: 0 },
      createdUs: 1,
      launchedUs: 2,
      isRunning: true,
      ports: [{ id: 'port', traffic }],
      load: { cpuNs, memoryResidentMib: 60, disks: [{ ...disk, device: 'vda' }] },
    });
    const entry = {
      name: 'photos',
      createdUs: 1,
      modifiedUs: 1,
      policy: 'standard',
      objects: 3,
      bytes: 30,
    };
    const photos = { requests: 2, incomingBytes: 30, outgoingBytes: 5 };
    const gone = { requests: 1, incomingBytes: 0, outgoingBytes: 1 };
    const crossed = { incomingBytes: 6, outgoingBytes: 7, projectId: 'p' };
    const clock = new VirtualClock();
    const monitors = cloudMonitors({
      traffic: { take: () => new Map([['AUTH_p', new Map(Object.entries({ photos, gone }))]]) },
      outside: { take: () => new Map([['r', { id: 'r', by: 'router', ...crossed }]]) },
      state,
      clock,
      seconds: 60,
      identity: { projectIds: async () => ['p', 'empty'] },
      compute: {
        measured: async function* () {
          yield server();
        },
      },
      objects: {
        accounts: {
          listContainers: async (account) => ({
            entries: account === 'AUTH_p' ? [entry] : [],
            more: false,
          }),
        },
      },
    });
    const named = (name: string) => monitors.find((one) => one.name === name);
    const [first, vda, port] = await seenBy(named('servers'));
    expect(first?.attributes).toMatchObject({ server_group: 'web', display_name: 'web' });
    expect(metersOf(first)).toMatchObject({ cpu: cpuNs, vcpus: 2, memory: 64, 'power.state': 1 });
    expect(metersOf(first).cpu_util).toBeUndefined();
    expect([vda?.id, metersOf(vda)['disk.device.write.bytes']]).toEqual(['s-vda', 7]);
    expect([port?.id, metersOf(port)['network.incoming.bytes']]).toEqual(['port', 1]);
    cpuNs += 1_000_000_000;
    await clock.advance(60_000);
    const [second] = await seenBy(named('servers'));
    expect(metersOf(second).cpu_util).toBeGreaterThan(0);

    expect(await seenBy(named('volume'))).toMatchObject([
      { id: 'v', attributes: { volume_type: 'fast' }, meters: [{ name: 'volume.size', value: 7 }] },
    ]);
    const [container, account] = await seenBy(named('object store'));
    expect([container?.id, account?.id]).toEqual(['p_photos', 'p']);
    expect(metersOf(container)).toMatchObject({
      'storage.containers.api.request': 2,
      'storage.containers.objects.incoming.bytes': 30,
    });
    expect(metersOf(account)).toMatchObject({
      'storage.api.request': 3,
      'storage.objects.outgoing.bytes': 6,
    });
    const [router] = await seenBy(named('network'));
    expect([router?.id, metersOf(router)]).toEqual([
      'r',
      { 'network.external.incoming.bytes': 6, 'network.external.outgoing.bytes': 7 },
    ]);
  } finally {
    await database.remove();
  }
});
