/** The route that simulates a scaling group on the load of the last days. */
import Type from 'typebox';
import { isoSeconds } from '#common';
import type { Route } from '#core/api';
import { parameter, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { prepareStack } from '../jobs/read-stack.ts';
import { withFetchedFiles } from '../stack-model/fetch-files.ts';
import { viewFor } from '../stack-model/find.ts';
import { type Replay, replay } from '../stack-model/replay.ts';
import { StackBody } from '../stack-model/request.ts';

/** The retention of one-minute measures. */
export const replayDaysDefault = 7;
const daysMax = 30;

/** The other fields are those of a PATCH of the stack. */
const Body = Type.Object({
  ...StackBody.properties,
  days: Type.Optional(Type.Integer({ minimum: 1, maximum: daysMax })),
});

export const replayRoute = (core: StackCore): Route<StackCaller> =>
  route.post('/stacks/:stack_name/:stack_id/resources/:resource_name/replay', {
    policy: 'stacks:preview_update_patch',
    isQuestion: true,
    body: Body,
    handle: async (request) => {
      const view = await viewFor(core, request);
      const body = await withFetchedFiles(core, request);
      const intent = { kind: 'plan', former: view.content } as const;
      const { definition } = await prepareStack(core, view.stack, body, intent);
      const result = await replay(view, {
        group: parameter(request, 'resource_name'),
        days: request.body.days ?? replayDaysDefault,
        definition,
      });
      return { body: { replay: replayView(result) } };
    },
  });

export function replayView(result: Replay) {
  const { group, fromUs, toUs, changes, memberHours, wasMemberHours, price } = result;
  const cost = (hours: number) => Number((hours * (price?.amount ?? 0)).toFixed(5));
  return {
    group,
    from: isoSeconds(fromUs),
    to: isoSeconds(toUs),
    changes: changes.map(({ atUs, ...one }) => ({ at: isoSeconds(atUs), ...one })),
    member_hours: Number(memberHours.toFixed(3)),
    was_member_hours: wasMemberHours === undefined ? null : Number(wasMemberHours.toFixed(3)),
    cost:
      price === undefined
        ? null
        : {
            currency: price.currency,
            amount: cost(memberHours),
            was: wasMemberHours === undefined ? null : cost(wasMemberHours),
          },
  };
}

export type ReplayView = ReturnType<typeof replayView>;
