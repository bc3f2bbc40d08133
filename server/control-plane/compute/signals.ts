/** Where signals of guests go: to whoever waits for them, or else into the feed of events. And who tells guests what they are to do. */
import type { Events } from '#cloud/journal';
import type { State } from '#cloud/state';
import { Failure } from '#common';
import type { DeploymentsFor, GuestSignal } from '#compute-hooks';
import type { Controller } from '../controller.ts';

/** Returns whether the signal was for it. */
export type SignalTaker = (signal: GuestSignal) => Promise<boolean>;

/** An event tells no more of it. */
const dataCharactersMax = 2_048;

export function signalsOf(
  state: State,
  events: Events,
): Pick<Controller, 'onSignal' | 'takeSignal' | 'onDeploymentsAsked' | 'deploymentsFor'> {
  const takers: SignalTaker[] = [];
  let giver: DeploymentsFor = async () => undefined;
  return {
    onDeploymentsAsked: (own) => {
      giver = own;
    },
    deploymentsFor: (guest) => giver(guest),
    onSignal: (taker) => void takers.push(taker),
    takeSignal: async (signal) => {
      for (const taker of takers) if (await taker(signal)) return;
      const { serverId, projectId, name, body } = signal;
      // An alarm's: whoever it was for has gone, or was never there.
      if (serverId === '')
        throw new Failure(
          'missing',
          'signal-unknown',
          `No stack is waiting for the signal ${name}. Check the signal's name`,
        );
      const data = body.slice(0, dataCharactersMax);
      await state.transaction((tx) =>
        events.emit(tx, {
          type: 'server.signal',
          resource: { type: 'server', id: serverId },
          projectId,
          payload: { name, data, ...(data === body ? {} : { truncated: true }) },
        }),
      );
    },
  };
}
