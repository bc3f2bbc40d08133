/** The states of the devices, for a verdict that also needs the erasure codes that they store. */
import { Failure } from '#common';
import type { Replicator } from '#replicator';
import { isAway } from '../status/loss-verdict.ts';
import type { RingState } from '../status/lost-devices.ts';

type States = RingState['devices'];

export interface DeviceSurvey {
  readStates(): Promise<States>;
  needsCodes?(states: States): boolean;
  /** Shared by the surveys of one command, so that it lists no device twice. */
  readonly listed?: Set<number>;
  /** Fails if codes may have been missed. A command that accepts a loss must not be held up. */
  readonly promisesNoLoss?: boolean;
}

/**
 * Afterwards, the replicator's status has the codes of the devices that count as present. A listing
 * can take long, so the states are read again after it.
 */
export async function surveyDevices(
  replicator: Pick<Replicator, 'learnCodes'>,
  { readStates, needsCodes = () => true, listed = new Set(), promisesNoLoss }: DeviceSurvey,
): Promise<States> {
  const missed: number[] = [];
  for (;;) {
    const states = await readStates();
    const unlisted = [...states].flatMap(([id, one]) => (isAway(one) || listed.has(id) ? [] : id));
    const failed = needsCodes(states) ? await replicator.learnCodes(unlisted) : undefined;
    if (failed === undefined) {
      if (promisesNoLoss) checkListed(states, missed);
      return states;
    }
    missed.push(...failed);
    for (const id of unlisted) listed.add(id);
  }
}

/**
 * Fails if two or more present devices did not list their blobs. A single such device is tolerated,
 * or a failing disk would block its own replacement. No erasure code is missed that way, because
 * the fragments of each blob are on several devices.
 */
function checkListed(states: States, missed: readonly number[]): void {
  const names = [...states].flatMap(([id, one]) =>
    missed.includes(id) && !isAway(one) && one.refilled === undefined ? one.name : [],
  );
  if (names.length < 2) return;
  const message = `Devices ${names.join(', ')} did not list their blobs, so it is unknown what erasure-coded objects need. Nothing was changed. Check them with \`pileus disk list\`, and retry`;
  throw new Failure('busy', 'devices-not-listed', message);
}
