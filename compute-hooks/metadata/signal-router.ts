/** Delivers the signals of guests and alarms to their stacks, or else to the journal. */

import { Failure } from '#common';
import type { Events } from '#core/journal';
import type { State } from '#core/state';
import type { GuestSignal, SignalHandler } from './signals.ts';

export interface SignalRouterParts {
  readonly state: State;
  readonly events: Events;
  /** Returns false if no stack waits for the signal. */
  deliver(signal: GuestSignal): Promise<boolean>;
}

/** The body is truncated to this length in an event. */
const dataCharactersMax = 2_048;

export function signalRouter({ state, events, deliver }: SignalRouterParts): SignalHandler {
  return async (signal) => {
    if (await deliver(signal)) return;
    const { serverId, projectId, name, body } = signal;
    // An alarm's signal has no server for which an event could be recorded.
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
  };
}
