/** `/servers/{id}/undo-points`, an extension: the disks that the server's reverts have replaced. */
import type { Route } from '#core/api';
import { type ComputeCaller, compute, parameter } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { serverInPath, serverTarget } from '../../rows.ts';
import { expireUndoPoint, listUndoPoints } from '../../undo-points.ts';
import { refuseLocked } from './servers.ts';

const timeOf = (us: number): string => new Date(Math.floor(us / 1000)).toISOString();

export function serverUndoPointRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    compute.get('/servers/:server_id/undo-points', {
      policy: 'os_compute_api:servers:show',
      target: serverTarget(core),
      handle: async (request) => {
        const rows = await listUndoPoints(core, core.db, (await serverInPath(core, request)).id);
        const undo_points = rows.map(({ id, created_at_us, expires_at_us }) => ({
          id,
          created_at: timeOf(created_at_us),
          expires_at: timeOf(expires_at_us),
        }));
        return { body: { undo_points } };
      },
    }),
    compute.delete('/servers/:server_id/undo-points/:point_id', {
      policy: 'os_compute_api:servers:rebuild',
      target: serverTarget(core),
      handle: async (request) => {
        const server = await serverInPath(core, request);
        refuseLocked(request, server);
        await expireUndoPoint(core, server.id, parameter(request, 'point_id'));
        return { status: 204 };
      },
    }),
  ];
}
