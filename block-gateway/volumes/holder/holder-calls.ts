/** The operations that run at a volume's holder. They take plain data and are idempotent. */

import { Failure, isFailure } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import type { VolumeHead } from '../../engine/head/head.ts';
import type { ContentHeads } from '../contents/content-heads.ts';
import { volumeIdOf } from '../contents/content-row.ts';
import { newKey } from '../new-key.ts';
import { changedHead } from '../new-volume.ts';
import { checkNotOpenElsewhere } from '../open-elsewhere.ts';
import type { OpenVolumes } from '../open-volumes.ts';
import type { Points } from '../points.ts';
import type { ConnectionFilter, HolderCalls } from './router.ts';
import type { Seats } from './seats.ts';
import type { Traffic } from './traffic.ts';

export type Detached = (volume: string, ended: ConnectionFilter) => void;

interface HolderParts extends Pick<HolderCalls, 'delete' | 'disconnect' | 'connected'> {
  readonly context: EngineContext;
  readonly held: OpenVolumes;
  readonly heads: ContentHeads;
  readonly points: Points;
  readonly traffic: Traffic;
  readonly seats: Seats;
}

export function holderCalls(parts: HolderParts): HolderCalls {
  const { context, held, heads, points, traffic } = parts;
  const close = (head: VolumeHead) => heads.atRest(head, async () => {});
  return {
    ping: async () => {},
    extend: ({ id }, sizeBytes) => heads.alter(id, (present) => extended(present, sizeBytes)),
    async change(head, change) {
      if (change.sealed === true) await close(head);
      const changed = (present: VolumeHead) => changedHead(present, change, context);
      return await heads.alter(head.id, changed);
    },
    rekey: async (head, keyId) =>
      await heads.alter(head.id, await newKey(context.keys, head, keyId)),
    revert: (...call) => heads.revert(...call),
    delete: parts.delete,
    stats: ({ id }) => held.within(id, async (volume) => volume.stats()),
    pin: (head, request) => points.pinHere(head, request),
    async releasePin(head, pin) {
      checkNotOpenElsewhere(head, context.gateway);
      await held.within(head.id, (volume) => volume.releasePin(pin));
    },
    checkUnused: async ({ id }) => held.checkUnused(id),
    async handOver(head) {
      try {
        held.checkUnused(head.id);
        if (await held.find(head.id)?.isWaitingForSpace()) return false;
        await close(head);
        return true;
      } catch (error) {
        if (isFailure(error) && (error.kind === 'busy' || error.code === 'volume-in-use'))
          return false;
        throw error;
      }
    },
    disconnect: parts.disconnect,
    connected: parts.connected,
    async activity(volumes, query) {
      const wanted = new Set(volumes);
      const found = traffic.of(volumes, query);
      // A client that is not in this answer has its final record.
      await parts.seats.settled(volumes);
      const open = held
        .volumes()
        .filter(({ head, failed }) => failed === undefined && wanted.has(volumeIdOf(head)))
        .map(async (volume) => ({ content: volume.id, space: await volume.space() }));
      return {
        sinceS: traffic.sinceS,
        open: await Promise.all(open),
        traffic: found,
      };
    },
  };
}

function extended(head: VolumeHead, sizeBytes: number): VolumeHead {
  if (sizeBytes >= head.sizeBytes) return { ...head, sizeBytes };
  const message = 'A volume cannot shrink. Request at least its current size';
  throw new Failure('invalid', 'shrink', message, {
    facts: { volumeId: volumeIdOf(head), sizeBytes: head.sizeBytes, wantedBytes: sizeBytes },
  });
}
