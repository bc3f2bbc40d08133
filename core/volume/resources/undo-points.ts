/** `/volumes/{id}/undo-points`, an extension: the states before the volume's reverts. */
import type { Route } from '#core/api';
import { unlessMissing } from '#core/operations';
import { parameter, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { timeOf } from '../fields.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { listUndoPoints } from '../undo-points.ts';

export function undoPointRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return scoped.get('/volumes/:volume_id/undo-points', {
    policy: 'volume:get',
    target: targetOf(core.db, 'volume', 'volume_id'),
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
}
