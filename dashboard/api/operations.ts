/** Long-running operations. */

import { Collection } from '../live/collection.ts';
import { type PageRequest, pageQuery } from '../live/use-loaded.ts';
import { call } from './http.ts';

export interface Operation {
  readonly id: string;
  /** Resource type and action, such as `server.create`. */
  readonly workflow: string;
  readonly state: string;
  readonly request_id: string | null;
  readonly resource_type: string | null;
  readonly resource_id: string | null;
  readonly step_number: number;
  readonly step_count: number;
  readonly error: { readonly message: string } | null;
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

export const isOperationRunning = ({ state }: Operation): boolean =>
  state === 'running' || state === 'waiting' || state === 'undoing';

export async function cancelOperation(id: string): Promise<void> {
  await call(`${root}/${id}/cancel`, { method: 'POST' });
}
