/** What must hold before an action of a ring change is taken. A saved map cannot be recalled. */
import { assert } from '#common';
import type { Ring } from '#ring';
import type { ChangeState } from './change-state.ts';
import { isActive } from './change-steps.ts';
import type { Action, Situation } from './next-action.ts';

export function assertSafe(action: Action, state: ChangeState, situation: Situation): void {
  const { map, passes, survey } = situation;
  const { change } = state;
  if (action.name === 'align' || action.name === 'begin-wave' || action.name === 'finish') {
    // Invariant: the ring changes only for a stored change that is not paused, a wave at a time.
    assert(isActive(change) && !change.paused, 'only a running change moves the ring');
    assert(map.next === undefined && !change.abandonsWave, 'the last wave has left the map');
  }
  if (action.name === 'end-wave') {
    // Invariant: owners leave only after comparisons that began when all processes had the wave.
    assert(map.nodes.length === 0 || state.confirmedEpoch === map.epoch, 'the wave is confirmed');
    assert(passes.moves.settled >= passes.moves.partitions, 'the replicas have settled');
    assert(passes.fragments.settled, 'the fragments have settled');
    // Invariant: no wave of an undone change ends.
    assert(action.next === map.next && !change?.abandonsWave, 'the wave is still wanted');
  }
  if (action.name === 'finish') {
    // Invariant: the last map moves no replica, and drops only devices that are empty.
    assert(hasSameOwners(map.ring, action.ring), 'waves have made all moves');
    assert(state.releasedEpoch === map.epoch, 'the old copies are released');
    assert(survey?.drain?.leaving.length === 0, 'the drained devices are empty');
  }
}

function hasSameOwners(one: Ring, other: Ring): boolean {
  const ownersOf = ({ rows }: Ring, partition: number) =>
    rows
      .flatMap((row) => row[partition] ?? [])
      .sort((a, b) => a - b)
      .join();
  for (let partition = 0; partition < one.partitionCount; partition++)
    if (ownersOf(one, partition) !== ownersOf(other, partition)) return false;
  return one.partitionCount === other.partitionCount;
}
