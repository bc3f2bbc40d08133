/** Takes, lists and deletes snapshots, and reverts to them, through the volume API. */
import { assert, Failure } from '#common/failure';
import type { SnapshotSummary } from '#core/control/calls/call-results';
import type { RemoteCalls } from './remote-call-types.ts';
import { type RemoteVolumes, snapshotSummary } from './remote-volumes.ts';

const isoOf = (us: number): string => new Date(us / 1000).toISOString();

export const snapshotCalls: RemoteCalls = {
  'volume-snapshot': {
    takes: ['volume', 'name', 'others'],
    async run(cloud, { volume, name, others = [] }) {
      const volumes = await Promise.all([volume, ...others].map((one) => cloud.get(one)));
      const [volume_id, ...otherIds] = new Set(volumes.map(({ id }) => id));
      const snapshot = { volume_id, name, force: true, 'pileus:other_volume_ids': otherIds };
      const reply = Object(await cloud.api.send('POST', 'snapshots', { snapshot }));
      const begun = [reply.snapshot, ...(reply['pileus:other_snapshots'] ?? [])];
      const [first, ...rest] = await awaitSnapshots(
        cloud,
        begun.map(({ id }) => id),
      );
      assert(first !== undefined, 'the first volume has a snapshot');
      if (rest.length === otherIds.length)
        return { ...first, ...(rest.length > 0 && { others: rest }) };
      await cloud.api.delete('snapshot', first.id);
      const message = 'The cloud runs a release without snapshots of several volumes. Upgrade it';
      throw new Failure('conflict', 'old-controller', message);
    },
  },
  'volume-snapshots': {
    takes: ['volume', 'all'],
    run: async (cloud, { volume }) => cloud.snapshotsOf(await cloud.get(volume)),
  },
  'volume-snapshot-delete': {
    takes: ['volume', 'snapshot'],
    async run(cloud, { volume, snapshot }) {
      const found = await cloud.getSnapshot(await cloud.get(volume), snapshot);
      if (found.state !== 'undo') return await cloud.api.delete('snapshot', found.id);
      await cloud.api.send('DELETE', `volumes/${found.volume}/undo-points/${found.id}`);
    },
  },
  'volume-revert': {
    takes: ['volume', 'snapshot', 'atMs'],
    async run(cloud, { volume: reference, snapshot, atMs = 0 }) {
      const volume = await cloud.get(reference);
      const target = snapshot === undefined ? undefined : await cloud.getSnapshot(volume, snapshot);
      const time = isoOf(target?.createdUs ?? atMs * 1000);
      const key = target?.state === 'undo' ? 'undo_point_id' : 'snapshot_id';
      const action = { 'pileus-revert': target ? { [key]: target.id } : { as_of: time } };
      await cloud.change(volume.id, () =>
        cloud.api.send('POST', `volumes/${volume.id}/action`, action),
      );
      const undo = (await cloud.snapshotsOf(volume)).findLast(({ state }) => state === 'undo');
      return {
        ...(await cloud.summaryOf(volume.id)),
        reverted_to: { time, ...(target && { snapshot: target.id }) },
        ...(undo?.expiresUs && { undo: { snapshot: undo.id, expires: isoOf(undo.expiresUs) } }),
      };
    },
  },
};

/** The snapshots succeed or fail together. Failed snapshots are deleted. */
async function awaitSnapshots(cloud: RemoteVolumes, ids: string[]): Promise<SnapshotSummary[]> {
  const all = await Promise.all(ids.map((id) => cloud.api.getSettled('snapshot', id)));
  const failed = all.find(({ status }) => status !== 'available');
  if (failed === undefined) return all.map(snapshotSummary);
  const [{ user_message: cause = failed.status } = {}] = await cloud.messagesOf(failed.id);
  for (const id of ids) await cloud.api.delete('snapshot', id);
  throw new Failure('conflict', 'operation-failed', `No snapshot was taken: ${cause}`);
}
