/** The operation `alarm.act`: tells one address what has become of an alarm, until it is taken. The address is read when it is called: it may hold secrets, and inputs are shown. */
import Type from 'typebox';
import { declareWorkflow, type Workflow } from '#cloud/operations';
import { findRow } from '#cloud/state';
import type { AlarmCore } from '../core.ts';

export const actionWorkflow = 'alarm.act';

const input = Type.Object({
  alarmId: Type.String(),
  kind: Type.Enum(['ok_actions', 'alarm_actions', 'insufficient_data_actions']),
  /** Which of them. */
  action: Type.Integer(),
  body: Type.Record(Type.String(), Type.Unknown()),
});

const trust = /^trust\+/;

/** Earlier releases stored the delegation of the last user who changed an alarm, so only its owner's keeps all roles. */
function tokenFor({ delegations }: AlarmCore, delegation: string, ownerId: string) {
  const isOwners = delegations.userOfDelegation(delegation) === ownerId;
  return delegations.tokenOf(isOwners ? delegation : delegations.memberDelegation(delegation));
}

export function actWorkflow(core: AlarmCore): Workflow {
  return declareWorkflow({
    name: actionWorkflow,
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
          // Whoever deleted the alarm or its action wants nobody to be told.
          if (alarm === undefined || url === undefined) return undefined;
          if (url.startsWith('log:')) {
            core.log.info({ alarm: body }, `alarm ${alarm.name}: ${String(body.current)}`);
            return undefined;
          }
          const token =
            trust.test(url) && alarm.delegation !== null
              ? await tokenFor(core, alarm.delegation, alarm.user_id)
              : undefined;
          await core.callAction({
            url: url.replace(trust, ''),
            projectId: alarm.project_id,
            token,
            signal,
            body: JSON.stringify(body),
          });
          return undefined;
        },
      },
    ],
  });
}
