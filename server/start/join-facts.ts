/** What a joining machine reports about itself, for the checks of `RoleMember.onJoin`. Runs in the `pileus join` command. */
import { arch } from 'node:os';
import { programFacts } from '#failover/managed/install';

export async function joinFacts(): Promise<Record<string, string>> {
  return { architecture: arch(), ...(await programFacts()) };
}
