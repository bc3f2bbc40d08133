/** The reachable voters, which decide whether another member could become the controller. */
import { runsOlderRelease } from './liveness/successors.ts';
import { stateIn } from './liveness/verdict.ts';
import type { Peers } from './member.ts';

function votersOf(peers: Peers): readonly string[] {
  const all = peers.list().map(({ name }) => name);
  return all.length < 3 ? all.slice(0, 1) : all;
}

export function hasQuorum(peers: Peers): boolean {
  const voters = votersOf(peers);
  return 2 * voters.filter((name) => peers.isReachable(name)).length > voters.length;
}

export function reachableSuccessors(peers: Peers): string[] {
  const isFit = (name: string) => stateIn(peers.verdict(), name) === 'fit';
  return votersOf(peers).filter(
    (name) => name !== peers.self.name && peers.isReachable(name) && isFit(name),
  );
}

/** The members to which this member may hand over the controller's role. */
export const eligibleSuccessors = (peers: Peers): string[] =>
  reachableSuccessors(peers).filter(
    (name) => !runsOlderRelease(peers.verdict(), name, peers.self.name),
  );
