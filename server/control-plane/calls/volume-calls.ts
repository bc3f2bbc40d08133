/** The operator calls of `pileus volume`. */
import { Failure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { VolumeSettings } from '#core/control/calls/tenant-call-table';
import { unlessMissing } from '#core/operations';
import { type SourceParts, withSource } from '../volumes/volume-sources.ts';
import {
  adminProjectOf,
  checkNameFree,
  deletedRowsOf,
  findVolume,
  inListOrder,
  listRowsOf,
  ownerOf,
  recordNew,
  type VolumeCallParts,
  volumeSummaryOf,
} from './find-volume.ts';
import { volumePointCalls } from './volume-point-calls.ts';

export function volumeCalls(parts: SourceParts): Handlers<'volume-' | 'tenant-volume-'> {
  const { volumes } = parts.gateway;
  return {
    'volume-create': async (request, report) => {
      const project = await ownerOf(parts, request.project);
      await parts.records.refuseCreation();
      await checkNameFree(parts, request.name, project);
      const { size, encrypt, retentionS, snapshots } = request;
      const schedule = parts.records.prepareSchedule(snapshots);
      if (encrypt !== undefined) await parts.gateway.keys.ensure(encrypt);
      const more = {
        ...(size === undefined ? {} : { sizeBytes: size }),
        ...(encrypt === undefined
          ? {}
          : { encryption: { keyId: encrypt, cipher: 'aes-256-xts' as const } }),
        ...(retentionS === undefined ? {} : { retentionS }),
      };
      return await withSource(parts, request, report, async (source) => {
        const created = await volumes.create({ name: request.name, project, ...more, ...source });
        return await recordNew(parts, created, request.export, schedule);
      });
    },
    // Without arguments the call lists the admin project with its root disks.
    'volume-list': async ({ project, projects = false, rootDisks = true }) => {
      const one = () => (project ? projectIdOf(parts, project) : adminProjectOf(parts));
      const projectId = projects && project === undefined ? undefined : await one();
      const scope = async () => (projectId ? [projectId] : await parts.identity.projectIds());
      const withDisks = rootDisks ? await scope() : [];
      const rows = await listRowsOf(parts, await parts.records.list({ projectId, withDisks }));
      return await inListOrder(parts, rows);
    },
    'tenant-volume-list': async ({ project, names }) =>
      await listSettings(parts, await projectIdOf(parts, project), names),
    'volume-adopt': ({ volume }) => parts.records.adoptRestored(volume),
    'volume-show': ({ volume }) => volumeSummaryOf(parts, volume),
    'volume-delete': async ({ volume, cascade = false, project, now = false }) => {
      const { id, projectId, state } = await findVolume(parts, volume, now ? 'any' : 'present');
      // A script that deletes whatever is listed must not reach the tenants.
      if (projectId !== (await (project ? projectIdOf(parts, project) : adminProjectOf(parts)))) {
        const message = `Volume ${id} belongs to another project. To delete it, add --project ${projectId}`;
        throw new Failure('denied', 'other-project', message);
      }
      if (state === 'root-disk') {
        const message = `Volume ${id} is a server's disk. Delete the server instead`;
        throw new Failure('conflict', 'volume-in-use', message);
      }
      await parts.records.delete(id, { cascade, now });
      return (await deletedRowsOf(parts, await parts.records.deleted(id)))[0];
    },
    'volume-deleted-list': async ({ project }) => {
      const owner = project && (await projectIdOf(parts, project));
      const all = (await parts.records.deleted()).filter(
        (one) => !owner || one.projectId === owner,
      );
      return await inListOrder(parts, await deletedRowsOf(parts, all));
    },
    'volume-undelete': async ({ volume }) => {
      const { id } = await findVolume(parts, volume, 'deleted');
      await parts.records.undelete(id);
      return await volumeSummaryOf(parts, id);
    },
    ...volumePointCalls(parts),
  };
}

async function listSettings(
  { records, gateway }: VolumeCallParts,
  projectId: string,
  names: readonly string[],
): Promise<VolumeSettings[]> {
  const volumes = await records.list({ projectId, withDisks: [] });
  const listed = new Set(volumes.map(({ name }) => name));
  for (const name of names)
    if (!listed.has(name)) volumes.push(...(await records.find(name, projectId)));
  const all: VolumeSettings[] = [];
  for (const { id, name, state, sizeBytes, projectId: owner } of volumes) {
    if (owner !== projectId || state === 'root-disk' || state === 'unmanaged') continue;
    const info = await unlessMissing(gateway.volumes.get(id));
    all.push({
      ...{ id, name, size: info?.sizeBytes ?? sizeBytes, retention_s: info?.retentionS ?? 0 },
      snapshots: (await records.findSchedule(id))?.keep ?? 'none',
      durability: null,
      key: info?.encryption?.keyId ?? null,
      has_limits: Object.keys(info?.qos ?? {}).length > 0,
    });
  }
  return all;
}

/** An ID is accepted as it is, since a deleted project may have left volumes. */
async function projectIdOf({ identity }: VolumeCallParts, idOrName: string): Promise<string> {
  const id = /^[0-9a-f]{32}$/.test(idOrName) ? idOrName : await identity.projectId(idOrName);
  if (id !== undefined) return id;
  const message = `There is no project ${idOrName} in the default domain. Use the project's ID`;
  throw new Failure('missing', 'no-such-project', message);
}
