/** The states of the devices, for a verdict that also needs the erasure codes that they store. */
import type { Replicator } from '#replicator';
import { isAway } from '../status/loss-verdict.ts';
import type { RingState } from '../status/lost-devices.ts';

type States = RingState['devices'];

export interface DeviceSurvey {
  readStates(): Promise<States>;
  needsCodes?(states: States): boolean;
  /** Shared by the surveys of one command, so that it lists no device twice. */
  readonly listed?: Set<number> | undefined;
}

/**
 * Afterwards, the replicator's status has the codes of the devices that count as present. A listing
 * can take long, so the states are read again after it.
 */
export async function surveyDevices(
  replicator: Pick<Replicator, 'learnCodes'>,
  { readStates, needsCodes = () => true, listed = new Set() }: DeviceSurvey,
): Promise<States> {
  for (;;) {
    const states = await readStates();
    const unlisted = [...states].flatMap(([id, one]) => (isAway(one) || listed.has(id) ? [] : id));
    if (!needsCodes(states) || !(await replicator.learnCodes(unlisted))) return states;
    for (const id of unlisted) listed.add(id);
  }
}
