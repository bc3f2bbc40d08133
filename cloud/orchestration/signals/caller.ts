/** Signal tokens. Each one authorizes signals to a single resource, and nothing else. */
import { timingSafeEqual } from 'node:crypto';
import { findRow } from '#core/state';
import type { StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { LiveResource, signalPrefix } from '../resource-runtime/live-resource.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { findStack, type StackView, viewOf } from '../stack-model/view.ts';

export interface SignalTarget {
  readonly view: StackView;
  readonly resource: ResourceRecord;
}

/** Returns the token's resource; undefined if the token is invalid or the resource deleted. */
export async function findSignalTarget(
  core: StackCore,
  token: string,
): Promise<SignalTarget | undefined> {
  if (!token.startsWith(signalPrefix)) return undefined;
  const [stackId = '', resourceId = ''] = token.slice(signalPrefix.length).split('.');
  const stack = await findStack(core, stackId);
  if (stack === undefined || stack.deleted_at_us !== null) return undefined;
  const view = await viewOf(core, stack);
  const resource = view.records.find(({ id }) => id === resourceId);
  if (resource === undefined) return undefined;
  const expected = Buffer.from(tokenOf({ view, resource }));
  const actual = Buffer.from(token);
  if (expected.length !== actual.length || !timingSafeEqual(expected, actual)) return undefined;
  return { view, resource };
}

/** Returns a function that builds signal URLs, which need no other credential. It caches stacks. */
export function signalUrls(core: StackCore): (resourceId: string) => Promise<string | undefined> {
  const views = new Map<string, Promise<StackView | undefined>>();
  const loadView = async (id: string) => {
    const stack = await findStack(core, id);
    return stack && (await viewOf(core, stack));
  };
  return async (resourceId) => {
    const row = await findRow(core.db, 'stack_resource', { id: resourceId }, ['stack_id']);
    if (row === undefined) return undefined;
    const loading = views.getOrInsertComputed(row.stack_id, () => loadView(row.stack_id));
    const view = await loading;
    const resource = view?.records.find(({ id }) => id === resourceId);
    if (view === undefined || resource === undefined) return undefined;
    return `${core.url}/v1/${view.stack.project_id}/signals/${tokenOf({ view, resource })}`;
  };
}

export async function signalCaller(
  core: StackCore,
  token: string,
): Promise<StackCaller | undefined> {
  const signalled = await findSignalTarget(core, token);
  if (signalled === undefined) return undefined;
  const { id: resourceId } = signalled.resource;
  const { id: stackId, project_id: projectId } = signalled.view.stack;
  const userId = `signal-${resourceId}`;
  return {
    token: '',
    userId,
    userName: 'guest',
    projectId,
    isAdmin: false,
    credentials: { roles: ['heat_stack_user'], user_id: userId, project_id: projectId },
    signals: { stackId, resourceId },
  };
}

const tokenOf = ({ view, resource }: SignalTarget): string =>
  new LiveResource(resource, { ...view, siblings: view.records }, {}).signalling().token;
