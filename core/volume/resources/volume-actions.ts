/** `POST /volumes/{id}/action`: dispatches on the one action in the body. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { parameter, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { unknownAction, volumeFailure } from '../failures.ts';
import { targetOf, visibleRow } from '../rows.ts';
import type { Action } from './actions/action.ts';
import { adminActions } from './actions/administration.ts';
import { attachActions } from './actions/attach.ts';
import { changeActions } from './actions/change.ts';
import { imageActions } from './actions/image.ts';
import { retypeActions } from './actions/retype.ts';

export const volumeActions = (core: VolumeCore): readonly Action[] => [
  ...attachActions(core),
  ...changeActions(core),
  ...retypeActions(core),
  ...imageActions(core),
  ...adminActions(core),
];

export function volumeActionRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const target = targetOf(core.db, 'volume', 'volume_id');
  const actions = new Map(volumeActions(core).map((action) => [action.name, action]));
  return scoped.post('/volumes/:volume_id/action', {
    // This rule only checks visibility. Each action's own rule is checked below.
    policy: 'volume:get',
    target,
    body: Type.Object({}, { minProperties: 1 }),
    handle: async (request) => {
      const [name = ''] = Object.keys(request.body);
      const action = actions.get(name);
      if (action === undefined || request.version.minor < (action.since ?? 0))
        throw unknownAction(name);
      const volume = await visibleRow(core.db, request, 'volume', parameter(request, 'volume_id'));
      if (!request.may(action.policy, { project_id: volume.project_id }))
        throw volumeFailure('forbidden-action', { action: action.policy });
      const input: unknown = Reflect.get(request.body, name);
      const problem = action.check(input ?? {});
      if (problem !== undefined) throw volumeFailure('schema-invalid', { detail: problem });
      return await action.run(request, volume, input ?? {});
    },
  });
}
