/** Long-running operations. */

import { Collection } from '../live/collection.ts';
import { rememberedIds } from '../live/remembered.ts';
import { type PageRequest, pageQuery } from '../live/use-loaded.ts';
import { acceptedRequest, call } from './http.ts';
import { isOperator } from './session.ts';

export interface Operation {
  readonly id: string;
  /** Resource type and action, such as `server.create`. */
  readonly workflow: string;
  readonly state: string;
  readonly user_id: string | null;
  readonly parent_id: string | null;
  readonly cancel_asked: boolean;
  readonly request_id: string | null;
  readonly resource_type: string | null;
  readonly resource_id: string | null;
  readonly step_number: number;
  readonly step_count: number;
  readonly error: { readonly code: string; readonly message: string } | null;
  readonly created_at: string;
}

const root = '/api/control/v1/operations';

const list = async (query: Readonly<Record<string, string>>): Promise<readonly Operation[]> =>
  (await call<{ operations: readonly Operation[] }>(`${root}?${new URLSearchParams(query)}`))
    .operations;

export const listOperations = (
  requestId: string,
  page: PageRequest<Operation>,
): Promise<readonly Operation[]> =>
  list({ ...Object.fromEntries(pageQuery(page)), ...(requestId && { request_id: requestId }) });

const latestMax = '6';

/** Running and recently finished operations. */
export const latestOperations = new Collection<Operation>(() => list({ limit: latestMax }));

/** The IDs of this browser's requests. */
export const requested = rememberedIds('requests');
acceptedRequest.subscribe((id) => {
  if (id !== undefined) requested.add(id);
});

const dayMs = 86_400_000;
const requestsMax = 50;

/**
 * The failures of the last day, also while they are rolled back. A parent reports its child's
 * failure.
 */
export const failedOperations = new Collection<Operation>(async () => {
  const created_us = `gt:${(Date.now() - dayMs) * 1_000}`;
  const query = { state: 'in:failed,undoing', created_us, limit: '100' };
  // An operator also changes resources of other projects, and resources without a project.
  const ids = isOperator() ? requested.newest(requestsMax) : [];
  const [own, others] = await Promise.all([
    list(query),
    ids.length === 0 ? [] : list({ ...query, all_projects: '1', request_id: `in:${ids.join()}` }),
  ]);
  const found = [...others.filter(({ id }) => !own.some((one) => one.id === id)), ...own];
  return found.filter((one) => one.error !== null && one.parent_id === null && !one.cancel_asked);
}, 500);

export const isOperationRunning = ({ state }: Operation): boolean =>
  state === 'running' || state === 'waiting' || state === 'undoing';

export async function cancelOperation(id: string): Promise<void> {
  await call(`${root}/${id}/cancel`, { method: 'POST' });
}
