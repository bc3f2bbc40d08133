/** What a joining machine reports about itself, for the checks of `MemberContext.onJoin`. Runs in the `pileus join` command. */
import { arch } from 'node:os';

export async function joinFacts(): Promise<Record<string, string>> {
  return { architecture: arch() };
}
