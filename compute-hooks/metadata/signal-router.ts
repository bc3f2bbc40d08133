/** Where signals of guests go: to whoever waits for them, or else into the feed of events. And who tells guests what they are to do. */
import type { Events } from '#cloud/journal';
import type { State } from '#cloud/state';
import { Failure } from '#common';
import type { DeploymentsFor, GuestSignal } from './signals.ts';

/** Returns whether the signal was for it. */
export type SignalTaker = (signal: GuestSignal) => Promise<boolean>;

export interface SignalRouter {
  /** Adds a receiver. A signal that no receiver accepts becomes an event of its project. */
  onSignal(taker: SignalTaker): void;
  readonly takeSignal: (signal: GuestSignal) => Promise<void>;
  /** Sets the source of the guests' software deployments. */
  onDeploymentsAsked(source: DeploymentsFor): void;
  readonly deploymentsFor: DeploymentsFor;
}

/** An event tells no more of it. */
const dataCharactersMax = 2_048;

export function createSignalRouter(state: State, events: Events): SignalRouter {
  const takers: SignalTaker[] = [];
  let source: DeploymentsFor = async () => undefined;
  return {
    onDeploymentsAsked: (own) => {
      source = own;
    },
    deploymentsFor: (guest) => source(guest),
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
