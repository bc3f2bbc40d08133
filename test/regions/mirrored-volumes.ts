/** Mirrored volumes on test machines, through the volume API and NBD. */

import { join } from 'node:path';
import { until } from '#common/testing/until';
import type { TestMachine } from '../support/machines/test-machine.ts';
import { VolumeApi } from '../support/volume-api.ts';

export const volumeApi = async (at: TestMachine): Promise<VolumeApi> =>
  VolumeApi.open({ info: await at.info() });

export const nbdUri = (at: TestMachine, id: string): string =>
  `nbd+unix:///${id}?socket=${join(at.data, 'run', 'nbd.sock')}`;

export async function createMirrored(at: TestMachine, name: string): Promise<string> {
  const api = await volumeApi(at);
  await api.ok('POST', '/types', {
    volume_type: { name, extra_specs: { replication_enabled: '<is> True' } },
  });
  const { volume } = await api.ok('POST', '/volumes', {
    volume: { name, size: 1, volume_type: name },
  });
  await untilState(at, volume.id, 'available enabled');
  return volume.id;
}

/** `expected` is the `status` and the `replication_status`. */
export async function untilState(at: TestMachine, id: string, expected: string): Promise<void> {
  const api = await volumeApi(at);
  await until(
    async () => (await api.call('GET', `/volumes/${id}`)).body.volume,
    (volume) => `${volume?.status} ${volume?.replication_status}` === expected,
  );
}

export async function failOver(at: TestMachine, backend_id: string): Promise<void> {
  await (await volumeApi(at)).ok('PUT', '/os-services/failover_host', {
    host: 'pileus@pileus',
    backend_id,
  });
}
