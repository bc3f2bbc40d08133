/** Takes a volume out of the thread that serves it, and opens it in the next thread. */
import { Failure, unlessLate } from '#common';
import type { KeyStore } from '../engine/ciphers.ts';
import type { EngineContext } from '../engine/context.ts';
import type { Engine } from '../engine/engine.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import { lostVolume } from '../engine/head/head-row.ts';
import type { Volume } from '../engine/volume.ts';
import type { MovableConnection } from '../nbd/exports.ts';
import type { DataKeys, OpenRequest } from './calls.ts';

export interface HandOver {
  readonly context: Pick<EngineContext, 'clock' | 'settings'>;
  readonly volume: Volume;
  readonly connections: readonly MovableConnection[];
  /** A new client waits for the move, so a client that stalls the move is disconnected. */
  readonly isRequired: boolean;
}

/** How long the connections may take to reach the end of a request. */
const parkMsMax = 2000;

/** Leaves the connections parked and the volume closed, or else fails and changes nothing. */
export async function handOver(request: HandOver): Promise<void> {
  const { volume, connections } = request;
  try {
    await parkAll(request);
    await volume.handOver();
  } catch (error) {
    for (const connection of connections) connection.transmit();
    throw error;
  }
}

async function parkAll({ context, volume, connections, isRequired }: HandOver): Promise<void> {
  const { clock, settings } = context;
  const parked = Promise.all(connections.map((connection) => connection.park()));
  for (let waitedMs = parkMsMax; !(await unlessLate(clock, parkMsMax, parked));) {
    waitedMs += parkMsMax;
    if (!isRequired || waitedMs > Math.max(settings.closeTimeoutMs, 2 * parkMsMax))
      throw cannotMove(volume.id, 'its NBD requests did not end in time');
    for (const connection of connections) if (connection.isStalled) connection.destroy();
  }
}

/** Fails with `fenced` if another gateway has taken the volume since `handOver`. */
export function reopen(
  engine: Engine,
  { head: before, slice, keys }: Pick<OpenRequest, 'head' | 'slice' | 'keys'>,
): Promise<Volume> {
  const { context } = engine;
  const checkOurs = ({ id, gateway, createdUs, epoch }: VolumeHead) => {
    if (gateway !== context.gateway || createdUs !== before.createdUs)
      throw lostVolume(id, before.epoch, epoch);
  };
  const known = new Map(keys);
  const store: KeyStore = {
    wrap: (...call) => context.keys.wrap(...call),
    unwrap: async (keyId, text) => known.get(text) ?? (await context.keys.unwrap(keyId, text)),
  };
  return engine.open(before.id, checkOurs, { continuation: { slice, keys: store } });
}

/**
 * Runs before a move, so that a key store that is down or has lost the key cannot fail the move.
 */
export async function unwrapKeys(keys: KeyStore, { encryption }: VolumeHead): Promise<DataKeys> {
  if (encryption === undefined) return [];
  const unwrap = async (text: string) => [text, await keys.unwrap(encryption.keyId, text)] as const;
  return await Promise.all(Object.values(encryption.keys).map(unwrap));
}

export function cannotMove(volumeId: string, reason: string): Failure {
  const message = `The volume cannot move to another worker, because ${reason}. Retry later`;
  return new Failure('busy', 'volume-not-moved', message, { facts: { volumeId } });
}
