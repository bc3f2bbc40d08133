/** Deletes volumes through the volume API, and lists and restores the deleted volumes. */
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import type { Volume } from '#common/volume-client/volume-api';
import type { DeletedVolumeSummary } from '#core/control/calls/call-results';
import type { RemoteCalls } from './remote-call-types.ts';
import { microsOf, type RemoteVolumes } from './remote-volumes.ts';

export const deletionCalls: RemoteCalls = {
  'volume-delete': {
    takes: ['volume', 'cascade', 'project', 'now'],
    async run(cloud, { volume, cascade = false, project, now = false }) {
      cloud.requireOwnProject(project);
      const found = now ? await findAmong(cloud, volume, [{ name: volume }, deleted]) : undefined;
      const { id, 'os-vol-tenant-attr:tenant_id': owner } = found ?? (await cloud.get(volume));
      // An administrator's script that deletes by ID must not reach the tenants.
      if (owner !== cloud.session.project.id) {
        const message = `Volume ${id} belongs to the project ${owner}. To delete it, load an openrc of that project`;
        throw new Failure('denied', 'other-project', message);
      }
      const path = `volumes/${id}?restorable=${!now}&cascade=${cascade}`;
      await cloud.change(id, () => cloud.api.send('DELETE', path));
      return await findDeletedRow(cloud, id);
    },
  },
  'volume-deleted-list': {
    takes: ['project'],
    async run(cloud, { project }) {
      cloud.requireOwnProject(project);
      const rows = [];
      for (const { id } of await cloud.api.list('volume', deleted))
        rows.push(await findDeletedRow(cloud, id));
      return rows
        .filter((row) => row !== undefined)
        .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    },
  },
  'volume-undelete': {
    takes: ['volume'],
    async run(cloud, { volume }) {
      const { id } = (await findAmong(cloud, volume, [deleted])) ?? {};
      if (id === undefined) {
        const message = `There is no deleted volume ${volume}. List the deleted volumes with pileus volume list --deleted`;
        throw new Failure('missing', 'no-such-volume', message);
      }
      await cloud.api.send('POST', `volumes/${id}/action`, { restore: null });
      return await cloud.summaryOf(id);
    },
  },
};

const deleted = { status: 'deleted' };

/**
 * A name means a deleted volume only if no other volume has the name. Fails if the name still
 * matches several volumes.
 */
async function findAmong(
  { api }: RemoteVolumes,
  idOrName: string,
  filters: readonly Record<string, string>[],
): Promise<Volume | undefined> {
  const listings = await Promise.all(filters.map((filter) => api.list('volume', filter)));
  const all = listings.flat().map((one) => ({ ...one, name: one.name ?? '' }));
  const ranks = [(one: Volume) => one.status !== deleted.status];
  return findOnlyMatch(all, { kind: 'volume', idOrName, describe: (one) => one.status, ranks });
}

/** Only the volume's own answer has its deadline. */
async function findDeletedRow(
  cloud: RemoteVolumes,
  id: string,
): Promise<DeletedVolumeSummary | undefined> {
  const volume = await cloud.api.findDeleted(id);
  const until = volume?.['pileus:restorable_until'];
  if (volume === undefined || until === undefined) return undefined;
  const kept_until = new Date(microsOf(until) / 1000).toISOString();
  return { ...(await cloud.rowOf(volume)), kept_until };
}
