/** Device checks for garbage collection, the stored epoch of its last pass, and its fence. */
import { Failure, isFailure, type Logger } from '#common';
import { type DeviceStatus, referenceFenceScope } from '#wire';
import type { Layout } from '../layout.ts';

/** Only stores a number: no request carries this fence. */
const epochScope = 'garbage-collection';
const quarantinedMax = 1000;
/** With less than this share of any device free, condemned blobs are not kept. */
const freeShareMin = 0.1;

/** Throws unless every device responds, is not refilling and can read all its rows. */
export async function checkDevices(layout: Layout): Promise<DeviceStatus[]> {
  if (layout.moves.size > 0) throw ringChanged();
  return await Promise.all(
    layout.peers.map(async (peer) => {
      const status = await peer.call((service) => service.status());
      if (status.refilling === true) throw unhealthy('is being refilled', peer.device);
      const { quarantined } = await peer.survey({ what: 'quarantined', limit: quarantinedMax });
      if (quarantined.some(({ row }) => row !== undefined))
        throw unhealthy('holds a row that cannot be read', peer.device);
      // Corrupt blobs are listed first, and may hide corrupt rows.
      if (quarantined.length === quarantinedMax)
        throw unhealthy('holds too many corrupt records', peer.device);
      return status;
    }),
  );
}

export function checkPrimaries(layout: Layout): void {
  const known = new Set(layout.peers.map(({ device }) => device));
  for (let partition = 0; partition < layout.partitionCount; partition++)
    for (const device of layout.primariesOf(partition))
      if (!known.has(device)) throw unhealthy('cannot be reached', device);
}

export function isShortOfSpace({ state, freeBytes, totalBytes }: DeviceStatus): boolean {
  return state === 'full' || freeBytes < totalBytes * freeShareMin;
}

/**
 * Makes every device reject the writers that have held references since before `timeUs`, and
 * returns the fence. If a wrong clock has left the fence in the future, writers count from there,
 * so the fence must still rise.
 */
export async function raiseReferenceFence(layout: Layout, timeUs: number): Promise<number> {
  const beforeUs = await readEpoch(layout, referenceFenceScope);
  const epoch = timeUs >= beforeUs ? timeUs : beforeUs + 1;
  const fence = { scope: referenceFenceScope, epoch };
  await Promise.all(layout.peers.map((peer) => peer.call((service) => service.raiseFence(fence))));
  return epoch;
}

export async function readEpoch({ peers }: Layout, of = epochScope): Promise<number> {
  const request = { what: 'fences', after: of.slice(0, -1), limit: 1 } as const;
  const replies = await Promise.all(peers.map((peer) => peer.survey(request)));
  const fences = replies.flatMap((reply) => reply.fences);
  return Math.max(0, ...fences.map(({ scope, epoch }) => (scope === of ? epoch : 0)));
}

/** One device is enough. If none stores the epoch, a restart treats the scratch files as stale. */
export async function writeEpoch({ peers }: Layout, epoch: number, log: Logger): Promise<void> {
  const fence = { scope: epochScope, epoch };
  await Promise.all(
    peers.map((peer) =>
      peer
        .call((service) => service.raiseFence(fence))
        .catch((err: unknown) => {
          if (!isFailure(err)) throw err;
          log.info({ err, device: peer.device }, 'the epoch of garbage collection was not stored');
        }),
    ),
  );
}

export function ringChanged(): Failure {
  const message = 'A ring change is in progress. Garbage collection resumes after it';
  return new Failure('busy', 'reclaim-waits', message);
}

function unhealthy(why: string, device: number): Failure {
  const message = `A device ${why}. Garbage collection resumes when it is healthy`;
  return new Failure('busy', 'reclaim-waits', message, { facts: { device } });
}
