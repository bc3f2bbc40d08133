/** The router of a gateway without peers. Everything runs locally (see `../open-elsewhere.ts`). */
import type { EngineContext } from '../../engine/context.ts';
import type { VolumeHead } from '../../engine/head/head.ts';
import { changeThisHead } from '../../engine/head/head-row.ts';
import { LocalBarrier } from '../../engine/points/group-barrier.ts';
import { PausingBarrier } from '../../engine/points/pausing-barrier.ts';
import type { NbdClient } from '../../nbd/exports.ts';
import type { ContentHeads } from '../contents/content-heads.ts';
import { currentContent } from '../contents/content-row.ts';
import { waitForHolderClose } from '../open-elsewhere.ts';
import type { OpenVolumes } from '../open-volumes.ts';
import { invalidateIfLocal } from './holdings.ts';
import type { HolderCalls, Router } from './router.ts';
import type { Seats } from './seats.ts';
import type { Traffic } from './traffic.ts';

export interface RouterParts {
  readonly context: EngineContext;
  readonly held: OpenVolumes;
  readonly heads: ContentHeads;
  readonly traffic: Traffic;
  readonly seats: Seats;
  readonly local: HolderCalls;
}

export function soleRouter(
  { context, held, heads, local }: RouterParts,
  hasWorkers: boolean,
): Router {
  const { clock, gateway, settings, tables } = context;
  return {
    writers: {
      isMember: false,
      admit: async () => {},
      outlivesGateway: ({ client }) => mayBeRemote(client),
      mayResend: () => false,
      readsNeedLease: () => false,
      mayReadNow: () => true,
      read: (_writer, read) => read(),
    },
    atHolder: (head, call) => call(local, head),
    atEveryGateway: async (call) => [await call(local)],
    async open({ id }) {
      // Allows for the time that closing takes.
      const waitMs = settings.idleCloseMs + settings.leaseMs;
      const announce = (head: VolumeHead) =>
        changeThisHead(tables, head, (present) => ({ ...present, awaitedEpoch: head.epoch }));
      if (!held.has(id))
        await waitForHolderClose({ clock, gateway, waitMs, announce, head: () => heads.get(id) });
      return await held.open(id);
    },
    checkRouted: () => {},
    opened: async () => {},
    async fence(volume) {
      const head = await heads.get(await currentContent(tables, volume));
      await invalidateIfLocal(context, head);
      await heads.fence(head.id);
    },
    disconnect: local.disconnect,
    connected: local.connected,
    groupCut: (count) => (hasWorkers ? new PausingBarrier(count, clock) : new LocalBarrier(count)),
    routeNbd: (_volume, _request, attachHere) => attachHere(),
  };
}

/** Even on the loopback address, TCP may be a tunnel. */
export const mayBeRemote = ({ remote, local, host }: NbdClient): boolean =>
  remote === true || (!local && host === undefined);
