/** Calls one action URL, with retries. The URL may hold secrets, so it is not in the input. */

import Type from 'typebox';
import { isClosedGate } from '#common/outgoing-gate';
import { declareWorkflow, type Workflow } from '#core/operations';
import { findRow } from '#core/state';
import type { AlarmCore } from '../core.ts';

export const actionWorkflowName = 'alarm.act';

const input = Type.Object({
  alarmId: Type.String(),
  kind: Type.Enum(['ok_actions', 'alarm_actions', 'insufficient_data_actions']),
  action: Type.Integer(),
  body: Type.Record(Type.String(), Type.Unknown()),
});

const closedGateMs = 30_000;
const trust = /^trust\+/;

/** Earlier releases stored the last editor's delegation, so only the owner's keeps all roles. */
function tokenFor({ delegations }: AlarmCore, delegation: string, ownerId: string) {
  const isOwners = delegations.userOfDelegation(delegation) === ownerId;
  return delegations.tokenOf(isOwners ? delegation : delegations.memberDelegation(delegation));
}

export function alarmActionWorkflow(core: AlarmCore): Workflow {
  return declareWorkflow({
    name: actionWorkflowName,
    destroys: false,
    pool: 'calls',
    input,
    steps: [
      {
        name: 'call',
        timeoutMs: 60_000,
        retriesMax: 40,
        run: async ({ input: { alarmId, kind, action, body }, signal }) => {
          const alarm = await findRow(core.db, 'alarm', { id: alarmId });
          const url = (JSON.parse(alarm?.[kind] ?? '[]') as readonly string[])[action];
          // The alarm or the action has been deleted.
          if (alarm === undefined || url === undefined) return undefined;
          if (url.startsWith('log:')) {
            core.log.info({ alarm: body }, `alarm ${alarm.name}: ${String(body.current)}`);
            return undefined;
          }
          const token =
            trust.test(url) && alarm.delegation !== null
              ? await tokenFor(core, alarm.delegation, alarm.user_id)
              : undefined;
          try {
            await core.callAction({
              url: url.replace(trust, ''),
              projectId: alarm.project_id,
              token,
              signal,
              body: JSON.stringify(body),
            });
          } catch (error) {
            // The wait may be longer than all retries.
            if (isClosedGate(error)) return { againAfterMs: closedGateMs };
            throw error;
          }
          return undefined;
        },
      },
    ],
  });
}
