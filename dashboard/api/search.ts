/** Searches all resource types by name, ID or IP address. */
import type { Named } from '../live/collection.ts';
import { call } from './http.ts';

export type Kind =
  | 'servers'
  | 'volumes'
  | 'images'
  | 'networks'
  | 'containers'
  | 'stacks'
  | 'secrets'
  | 'projects'
  | 'users';

export interface SearchHit extends Named {
  readonly project_id?: string | null;
}

/** Resource types without matches are omitted. */
export type Results = Readonly<Partial<Record<Kind, readonly SearchHit[]>>>;

export const search = async (text: string): Promise<Results> =>
  (await call<{ results: Results }>(`/api/control/v1/search?${new URLSearchParams({ q: text })}`))
    .results;
