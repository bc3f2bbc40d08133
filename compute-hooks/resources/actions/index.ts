/** `POST /servers/{id}/action`, where the body's only key names the action. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { type ComputeCaller, compute, requirePolicy } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { refused } from '../../failures.ts';
import { serverInPath, serverTarget } from '../../rows.ts';
import { olderConsoleActions } from '../remote-consoles.ts';
import { refuseLocked } from '../servers/servers.ts';
import type { Action } from './action.ts';
import { addressActions } from './addresses.ts';
import { adminActions } from './admin.ts';
import { consoleActions } from './consoles.ts';
import { imageActions } from './images.ts';
import { moveActions } from './moves.ts';
import { powerActions } from './power.ts';
import { rebuildActions } from './rebuild.ts';
import { securityGroupActions } from './security-groups.ts';
import { shelveActions } from './shelve.ts';

export const serverActions: Readonly<Record<string, Action>> = {
  ...powerActions,
  ...rebuildActions,
  ...moveActions,
  ...shelveActions,
  ...imageActions,
  ...consoleActions,
  ...adminActions,
  ...securityGroupActions,
  ...olderConsoleActions,
  ...addressActions,
};

const bodyBytesMax = 262_144;

export function serverActionRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  return [
    compute.post('/servers/:server_id/action', {
      policy: 'any-token',
      bodyBytesMax,
      body: Type.Record(Type.String({ maxLength: 64 }), Type.Unknown(), {
        minProperties: 1,
        maxProperties: 1,
      }),
      handle: async (request) => {
        const [[name, value] = ['', undefined]] = Object.entries(request.body);
        const action = Object.hasOwn(serverActions, name) ? serverActions[name] : undefined;
        const within = action !== undefined && isWithin(action, request.minor);
        if (action === undefined || !within)
          throw refused(`There is no such action: ${name.slice(0, 64)}`);
        const row = await serverInPath(core, request);
        requirePolicy(request, action.policy, await target(request));
        const isFiller =
          request.minor < (action.argumentFrom ?? 0) &&
          (typeof value !== 'object' || Array.isArray(value));
        const argument = isFiller ? null : value;
        action.check?.(argument);
        if (action.whileLocked !== true) refuseLocked(request, row);
        return await action.run(core, request, row, argument ?? {});
      },
    }),
  ];
}

const isWithin = ({ from = 1, until = 999 }: Action, minor: number) =>
  minor >= from && minor <= until;
