/** What `pileus join` reports about this machine, for the checks of `RoleMember.onJoin`. */
import { arch } from 'node:os';
import { programFacts } from '#failover/managed/install';

export async function joinFacts(): Promise<Record<string, string>> {
  return { architecture: arch(), ...(await programFacts()) };
}
