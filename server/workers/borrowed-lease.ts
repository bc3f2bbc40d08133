/** A worker's view of the member's lease. Each grant counts from the time of its request. */
import type { Clock } from '#common';
import type { IdentityLease } from '#membership/members/member-slot';
import type { MainCalls } from './worker-calls.ts';

export function borrowLease(main: Pick<MainCalls, 'confirmLease'>, clock: Clock): IdentityLease {
  let untilMs = Number.NEGATIVE_INFINITY;
  let refreshing: Promise<void> | undefined;
  const isCurrent = () => clock.monotonicMs() < untilMs;
  const refresh = async () => {
    const requestedMs = clock.monotonicMs();
    untilMs = requestedMs + (await main.confirmLease());
  };
  return {
    isCurrent,
    confirm: async () => {
      // A call that began earlier counts only for the time that it grants.
      if (refreshing !== undefined) await refreshing;
      if (isCurrent()) return;
      refreshing ??= refresh().finally(() => {
        refreshing = undefined;
      });
      await refreshing;
    },
  };
}
