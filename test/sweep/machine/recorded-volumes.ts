/** The volumes and backups that have rows in SQL, as their users see and change them. */
import { crc32 } from 'node:zlib';
import type { CloudVolumes, ListedVolume } from '../fixture/cloud.ts';
import { Violation } from '../fixture/fixture.ts';
import type { MachineCloud } from './machine-cloud.ts';
import { isOfVolume, readAll, settingsOf } from './memory-volumes.ts';
import type { VolumeApi } from './volume-api.ts';

export interface Resource {
  readonly id: string;
  readonly name: string;
  readonly status: string;
}

interface Sized extends Resource {
  readonly size: number;
}

interface Snapshot extends Sized {
  readonly group_snapshot_id?: string;
  readonly 'pileus:scheduled'?: boolean;
}

export type Collection = 'volumes' | 'snapshots' | 'backups' | 'groups' | 'group_snapshots';

export const listOf = async <One = Resource>(api: VolumeApi, what: Collection): Promise<One[]> =>
  (await api.request<Record<string, One[]>>(`GET /${what}/detail`))[what] ?? [];

export async function idByName(api: VolumeApi, what: Collection, name: string): Promise<string> {
  return (await listOf(api, what)).find((one) => one.name === name)?.id ?? 'none';
}

/** A failed workflow leaves a row in `error`, which the user deletes. */
export async function deleteFailed(api: VolumeApi): Promise<void> {
  for (const what of ['group_snapshots', 'backups', 'snapshots', 'volumes'] as const)
    for (const { id, name, status } of await listOf(api, what))
      if (status.startsWith('error') && /(^|-)new($|-)/.test(name)) {
        await api.request(`DELETE /${what}/${id}`);
        await api.settled();
      }
}

const isBackup = (name: string) => name.endsWith('-backup');

export function recordedVolumes(cloud: MachineCloud, api: VolumeApi): Omit<CloudVolumes, 'create'> {
  const service = () => cloud.machine.volumes();
  const idOf = (name: string) => idByName(api, 'volumes', name);
  return {
    write: async (name, bytes) => {
      const { volume, release } = await (await service()).open(await idOf(name));
      await volume.write(0, bytes, 0, bytes.length);
      await volume.flush().finally(release);
    },
    read: async (name, at) => {
      if (isBackup(name)) return await readBackup(cloud, api, name);
      const id = await idOf(name);
      const point =
        at !== undefined && 'snapshot' in at
          ? { snapshot: (await api.records.getSnapshot(id, at.snapshot)).id }
          : at;
      const volumes = await service();
      const { volume, release } = await (point
        ? volumes.openReadOnly(id, point)
        : volumes.open(id));
      return await readAll(volume).finally(release);
    },
    snapshot: async (volume, name) =>
      void (await cloud.operator('volume-snapshot', { volume, name })),
    list: () => listRecorded(cloud, api),
    deleteSnapshot: async (volume, snapshot) => {
      for (const one of await api.records.attachments(await idOf(volume)))
        if (!isOfVolume(one)) await cloud.operator('volume-detach', { volume, attachment: one.id });
      await cloud.operator('volume-snapshot-delete', { volume, snapshot });
    },
    delete: async (name) => {
      await leaveGroups(api);
      await cancelTransfers(api);
      if (isBackup(name)) await deleteBackup(api, name);
      else {
        await cloud.operator('volume-release', { volume: name });
        for (const { id } of await api.records.attachments(await idOf(name)))
          await cloud.operator('volume-detach', { volume: name, attachment: id });
        await cloud.operator('volume-delete', { volume: name, cascade: true, now: true });
      }
      await api.settled();
    },
  };
}

async function listRecorded(cloud: MachineCloud, api: VolumeApi): Promise<ListedVolume[]> {
  const volumes = await cloud.machine.volumes();
  const listed: ListedVolume[] = [];
  const rows = await api.records.list({ projectId: api.project, withDisks: [] });
  const details = await listOf<Sized & Record<string, unknown>>(api, 'volumes');
  const allSnapshots = await listOf<Snapshot>(api, 'snapshots');
  const ofGroups = allSnapshots.filter((one) => one.group_snapshot_id);
  for (const { id, name, state } of rows) {
    // As `volume show` does, which makes the address at its first use.
    await api.records.addressOf(id);
    const info = await volumes.get(id);
    const row = details.find((one) => one.id === id);
    const { keyId } = info.encryption ?? {};
    if (keyId !== undefined && keyId !== 'key' && (await api.keys.find(keyId)) === undefined)
      throw new Violation(`the key of volume ${name} was deleted`);
    // The names of these differ from run to run, so their operations show their content.
    const snapshots = (await api.records.snapshots(id, true)).filter(
      ({ state, scheduled }) => state !== 'undo' && scheduled !== true,
    );
    // Those of a group are deleted together, so they are part of the volume here.
    const isOfGroup = (one: { id: string }) => ofGroups.some((other) => other.id === one.id);
    const named = snapshots.filter((one) => one.state !== 'internal' && !isOfGroup(one));
    const sums: number[] = [];
    for (const { name: snapshot } of snapshots.filter(isOfGroup))
      sums.push(crc32(await cloud.volumes.read(name, { snapshot })));
    const settings = JSON.stringify([
      await settingsOf(volumes, { ...info, encryption: keyId && { keyId: 'key' } }),
      [state, row?.size, row?.volume_type, Boolean(row?.group_id)],
      (await api.records.attachments(id)).filter(isOfVolume).map((one) => one.id),
      snapshots.map((one) => one.state).sort(),
      sums,
    ]);
    listed.push({
      name,
      settings,
      snapshots: named.map((one) => one.name),
      oldestMs: info.oldestMs,
    });
  }
  const backups = await listOf<Resource & { is_incremental: boolean }>(api, 'backups');
  for (const { name, status, is_incremental } of backups)
    listed.push({ name, settings: status, snapshots: [], level: Number(is_incremental) });
  await checkQuotas(api, {
    'volume.volumes': details.length,
    // Scheduled snapshots count once they are measured, which no scene with a schedule does.
    'volume.gigabytes': [
      ...details,
      ...allSnapshots.filter((one) => !one['pileus:scheduled']),
    ].reduce((sum, { size }) => sum + size, 0),
    'volume.backups': backups.length,
  });
  return listed;
}

async function checkQuotas(api: VolumeApi, wanted: Readonly<Record<string, number>>) {
  const usage = await api.quotas.usage(api.project);
  for (const [resource, count] of Object.entries(wanted))
    if (usage[resource]?.used !== count)
      throw new Violation(`the quota ${resource} counts ${usage[resource]?.used}, not ${count}`);
}

/** Restores it in the engine, by the record in its row. */
async function readBackup(cloud: MachineCloud, api: VolumeApi, name: string): Promise<Buffer> {
  const text = cloud.machine.stores.sql?.value(
    `select record_json from volume_backup where id = '${await idByName(api, 'backups', name)}'`,
  );
  const volumes = await cloud.machine.volumes();
  const { id } = await volumes.restore({
    name: 'reading',
    project: 'reading',
    record: JSON.parse(String(text)),
    store: cloud.machine.stores.backups,
  });
  const { volume, release } = await volumes.open(id);
  const bytes = await readAll(volume).finally(release);
  await volumes.delete(id);
  return bytes;
}

async function deleteBackup(api: VolumeApi, name: string): Promise<void> {
  await api.request(`DELETE /backups/${await idByName(api, 'backups', name)}`);
}

/** Groups hold no data, but their members cannot be deleted one by one. */
async function leaveGroups(api: VolumeApi): Promise<void> {
  for (const { id } of await listOf(api, 'group_snapshots')) {
    await api.request(`DELETE /group_snapshots/${id}`);
    await api.settled();
  }
  for (const { id, group_id } of await listOf<Resource & { group_id?: string }>(api, 'volumes'))
    if (group_id) await api.request(`PUT /groups/${group_id}`, { group: { remove_volumes: id } });
}

/** A volume that is on offer cannot be deleted. */
async function cancelTransfers(api: VolumeApi): Promise<void> {
  const { transfers } = await api.request<{ transfers: Resource[] }>('GET /volume-transfers');
  for (const { id } of transfers) await api.request(`DELETE /volume-transfers/${id}`);
}
