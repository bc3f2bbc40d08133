/** The rights and visibility of actions. URLs may be credentials; `trust+` uses a token. */
import { alarmUserOf, isAdmin, type Request } from '../caller.ts';
import type { AlarmCore } from '../core.ts';
import type { AlarmRow } from '../tables.ts';

const kinds = ['ok_actions', 'alarm_actions', 'insufficient_data_actions'] as const;

type Actions = Pick<AlarmRow, (typeof kinds)[number]>;

const trustActions = (alarm: Actions): readonly string[] =>
  kinds
    .flatMap((kind) => JSON.parse(alarm[kind]) as readonly string[])
    .filter((action) => action.startsWith('trust+'));

/** Clients send back the whole alarm, so an unchanged action must not gain the editor's roles. */
export async function delegationFor(
  { delegations }: AlarmCore,
  request: Request,
  written: Actions,
  before?: AlarmRow,
): Promise<string | null> {
  const actions = trustActions(written);
  if (actions.length === 0) return null;
  const { token, projectId } = alarmUserOf(request);
  const own = await delegations.delegate(token);
  const former = before?.delegation ?? null;
  if (before === undefined || former === null) return own;
  if (!trustActions(before).some((action) => actions.includes(action))) return own;
  if (projectId !== before.project_id) return former;
  const limited = delegations.limitDelegation(own, former);
  const helps = isAdmin(request) && limited !== own;
  return helps && (await delegations.tokenOf(former)) !== undefined ? former : limited;
}

export const canSeeActions = (request: Request, projectId: string): boolean =>
  request.may('telemetry:change_alarm', { project_id: projectId });

/** Keeps the scheme and host. A `trust+` URL without a query needs a token, so it is shown. */
function masked(action: string): string {
  const { protocol, host, pathname, search, hash, password } = new URL(action);
  const isHarmless = search + hash + password === '' && !pathname.includes('/signals/');
  if (protocol === 'log:' || (protocol.startsWith('trust+') && isHarmless)) return action;
  return `${protocol}//${host}/******`;
}

export function withMaskedActions<T extends Readonly<Record<string, unknown>>>(view: T): T {
  const lists = kinds.flatMap((kind) => {
    const actions = view[kind];
    return Array.isArray(actions) ? [[kind, actions.map(masked)]] : [];
  });
  return { ...view, ...Object.fromEntries(lists) };
}
