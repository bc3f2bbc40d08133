/** `os-server-password`: the password that a guest posted, encrypted with its key pair. */
import type { Route } from '#core/api';
import { type ComputeCaller, compute } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { serverInPath, serverTarget } from '../../rows.ts';
import { updateServers } from '../../server-rows.ts';

export function serverPasswordRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const path = '/servers/:server_id/os-server-password';
  return [
    compute.get(path, {
      policy: 'os_compute_api:os-server-password:show',
      target,
      handle: async (request) => {
        const { password } = await serverInPath(core, request);
        return { body: { password: password ?? '' } };
      },
    }),
    compute.delete(path, {
      policy: 'os_compute_api:os-server-password:clear',
      target,
      handle: async (request) => {
        const { id } = await serverInPath(core, request);
        await updateServers(core.db, (row) => row('id', '=', id), { password: null });
        return { status: 204 };
      },
    }),
  ];
}
