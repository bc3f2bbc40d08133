/** `/volumes/{id}/undo-points`, an extension: the states before the volume's reverts. */
import type { Route } from '#core/api';
import { unlessMissing } from '#core/operations';
import { parameter, scoped, type VolumeCaller } from '../caller.ts';
import { refuseChanging } from '../changes/readiness.ts';
import { refuseWhileExported } from '../changes/snapshots.ts';
import type { VolumeCore } from '../core.ts';
import { notFound } from '../failures.ts';
import { timeOf } from '../fields.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { listUndoPoints } from '../undo-points.ts';

export function undoPointRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const target = targetOf(core.db, 'volume', 'volume_id');
  const listing = scoped.get('/volumes/:volume_id/undo-points', {
    policy: 'volume:get',
    target,
    handle: async (request) => {
      const { id } = await visibleRow(core.db, request, 'volume', parameter(request, 'volume_id'));
      const points = (await unlessMissing(listUndoPoints(core, id))) ?? [];
      const undo_points = points.map(({ id, createdUs, expiresUs }) => ({
        id,
        created_at: timeOf(createdUs),
        expires_at: timeOf(expiresUs ?? null),
      }));
      return { body: { undo_points } };
    },
  });
  const deletion = scoped.delete('/volumes/:volume_id/undo-points/:point_id', {
    policy: 'volume:delete_snapshot',
    target,
    handle: async (request) => {
      const volume = await visibleRow(core.db, request, 'volume', parameter(request, 'volume_id'));
      const id = parameter(request, 'point_id');
      const points = (await unlessMissing(listUndoPoints(core, volume.id))) ?? [];
      if (!points.some((one) => one.id === id)) throw notFound('Undo point', id);
      await core.change((transaction) => refuseChanging(transaction, volume));
      await refuseWhileExported(core.db, volume.id, id);
      await core.engine.deleteSnapshot(volume.id, id);
      return { status: 204 };
    },
  });
  return [...listing, ...deletion];
}
