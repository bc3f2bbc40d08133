/** The route of signals from the compute and alarm services to orchestration. */
import type { SignalHandler } from '#compute-hooks';
import { signalRouter } from '#compute-hooks/metadata/signal-router';
import type { ServiceParts } from './service.ts';

/**
 * Stacks create servers and servers signal stacks, so orchestration is looked up for each signal.
 * While orchestration is not running the signal is refused, so that the sender retries.
 */
export const signalsToStacks = ({ core, services }: ServiceParts): SignalHandler =>
  signalRouter({
    state: core.state,
    events: core.events,
    deliver: async (signal) => services.get('orchestration').takeSignal(signal),
  });
