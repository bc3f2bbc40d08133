/** Adds identity's part to the `pileus region` commands. */
import { type Clock, Failure, isFailure, isoSeconds, unlessLate } from '#common';
import type { RegionHandlers } from './call-table.ts';
import type { DiscardedIdentityChanges } from './region-status.ts';
import type { RegionStore } from './region-store.ts';

/** Calls to the local identity service. */
export interface IdentityState {
  /** False from a join until the home's rows have arrived. */
  hasUsers(): Promise<boolean>;
  /** Resolves when the tokens of all removed regions are refused. */
  applyRemovals(): Promise<void>;
  discarded(): Promise<readonly (Omit<DiscardedIdentityChanges, 'at'> & { atUs: number })[]>;
}

interface IdentityCallParts {
  readonly store: RegionStore;
  readonly identity: IdentityState;
  readonly clock: Clock;
}

const statusMsMax = 2_000;
const removalMsMax = 30_000;

export function withIdentity(
  calls: RegionHandlers,
  parts: IdentityCallParts,
): Pick<RegionHandlers, 'region-status' | 'region-set' | 'region-remove'> {
  const { store, identity, clock } = parts;
  return {
    'region-status': async (...call) => {
      const [regions, reports] = await Promise.all([
        calls['region-status'](...call),
        store.wasJoined ? unlessLate(clock, statusMsMax, unlessDown(identity.discarded())) : [],
      ]);
      const shown = reports?.map(({ atUs, ...report }) => ({ at: isoSeconds(atUs), ...report }));
      return regions.map((one) =>
        one.state === 'local' ? { ...one, identity_discarded: shown ?? null } : one,
      );
    },
    'region-set': async (args, report) => {
      if (args.force === true && args.name === store.self.name) await requireUsers(parts);
      return calls['region-set'](args, report);
    },
    'region-remove': async (args, report) => {
      // The local region would become the home of the others.
      if (args.name === store.directory.home.name && store.peers.length > 1)
        await requireUsers(parts);
      const removed = await calls['region-remove'](args, report);
      const ending = unlessDown(identity.applyRemovals().then(() => true));
      return {
        ...removed,
        tokens_refused: (await unlessLate(clock, removalMsMax, ending)) ?? false,
      };
    },
  };
}

/**
 * These commands also work without the control plane, and show which facts are missing because it
 * is down.
 */
const unlessDown = <T>(call: Promise<T>): Promise<T | undefined> =>
  call.catch((error: unknown) => {
    if (!isFailure(error) || !['unreachable', 'busy', 'closed'].includes(error.kind)) throw error;
    return undefined;
  });

async function requireUsers({ store, identity }: IdentityCallParts): Promise<void> {
  if (await identity.hasUsers()) return;
  const message = `Region ${store.self.name} has never received the users of ${store.directory.home.name}, so it cannot be identity's home. Wait until it has, or run the command in a region that has them`;
  throw new Failure('conflict', 'region-without-users', message);
}
