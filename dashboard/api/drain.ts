/** Drains a compute host. */
import { hosts } from './cloud.ts';
import { call } from './http.ts';

export interface Move {
  readonly id: string;
  readonly name: string;
  readonly way: 'live' | 'off' | null;
  readonly to: string | null;
  /** Why the server cannot move. */
  readonly reason: string | null;
}

const pathOf = (host: string) => `/api/control/v1/cloud/hosts/${encodeURIComponent(host)}/empty`;

export const movesFrom = async (host: string): Promise<readonly Move[]> =>
  (await call<{ servers: readonly Move[] }>(pathOf(host))).servers;

export async function drainHost(host: string): Promise<void> {
  await call(pathOf(host), { method: 'POST' });
  hosts.touch();
}
