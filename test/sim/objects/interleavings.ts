/** Scripted interleavings that random faults rarely produce. The usual models check them. */
import { assert, type Random, type VirtualClock } from '#common';
import type { RowKey } from '#wire';
import { objectTable } from '../../../objects/rows/tables.ts';
import type { Network } from '../simulation/network.ts';
import type { UnknownOutcomes } from '../simulation/unknown-outcomes.ts';
import type { KeyHistory } from './key-history.ts';
import type { ObjectApiNode } from './object-api-node.ts';
import type { ObjectClient } from './object-clients.ts';

export interface InterleavingParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly network: Network;
  readonly doubts: UnknownOutcomes;
  /** One client for each API node, which uses only that node. */
  readonly clients: readonly ObjectClient[];
  readonly fronts: readonly ObjectApiNode[];
}

/** Shorter than a call's timeout. */
const stallMs = 1_200;
/** A write times out after 10 seconds, and enabling versioning takes up to 6. */
const lateMs = 30_000;

/** Enough for the other API node to enable versioning and to write. */
const strandedMs = 20_000;

const isHeadOf = (name: KeyHistory) => (row: RowKey) =>
  row.table === objectTable && row.sort === name.name;

/** Stalls a writer after it reads the head, while the other API node deletes and rewrites it. */
export async function overtakeWriter(parts: InterleavingParts, name: KeyHistory): Promise<void> {
  const { time, random, network, clients, fronts } = parts;
  const [slow, fast] = random.below(2) === 0 ? clients : clients.toReversed();
  const front = slow && fronts[clients.indexOf(slow)]?.front;
  if (slow === undefined || fast === undefined || front === undefined) return;
  await fast.write(name);
  let overtaking: Promise<unknown> | undefined;
  const overtake = async () => {
    await time.sleep(0);
    const changes = fast.removeNewest(name).then(() => fast.write(name));
    await Promise.all([front.stall(stallMs), changes]);
  };
  const spring = () => {
    overtaking = overtake();
  };
  const trap = { at: front.name, what: 'read-row', when: 'send', spring } as const;
  const aimed = { ...trap, isAbout: isHeadOf(name) };
  network.traps.add(aimed);
  await slow.write(name);
  network.traps.delete(aimed);
  await overtaking;
}

/** A write fails, and reaches the devices only after `meanwhile` and a read. */
export async function writeLate(
  { doubts, clients: [client] }: InterleavingParts,
  name: KeyHistory,
  meanwhile: () => Promise<void>,
): Promise<void> {
  const front = client?.parts.fronts[0];
  if (client === undefined || front === undefined) return await meanwhile();
  const callOff = doubts.awaitLate(front.name, isHeadOf(name), lateMs, () => undefined);
  await client.write(name);
  callOff();
  await meanwhile();
  await client.look(name);
}

/**
 * A writer with a fast clock reaches one replica and stalls, so its timestamp stays unknown. The
 * other API node runs `meanwhile` and writes to the remaining replicas. Only the row epoch orders
 * that write after the stranded one.
 */
export async function strandWrite(
  { time, network, clients: [stale, fresh], fronts: [first, second] }: InterleavingParts,
  { name, aheadMs }: { readonly name: KeyHistory; readonly aheadMs: number },
  meanwhile: (by: ObjectApiNode) => Promise<void>,
): Promise<void> {
  assert(
    stale !== undefined && fresh !== undefined && first !== undefined && second !== undefined,
    'there are two API nodes',
  );
  const { front } = first;
  const sent = Promise.withResolvers<void>();
  let holder: string | undefined;
  let isAbout = (_row: RowKey) => false;
  const spring = (head: RowKey | undefined) => {
    isAbout = (row) => isHeadOf(name)(row) && row.partition === head?.partition;
    const reaches = (device: string) => {
      holder ??= device;
      return device === holder;
    };
    network.rowFilter = { isAbout, reaches };
    time.after(0, sent.resolve);
  };
  const trap = {
    at: front.name,
    what: 'accept-row',
    when: 'send',
    isAbout: isHeadOf(name),
    spring,
  } as const;
  const skewUs = front.skew.us;
  front.skew.us = aheadMs * 1000;
  network.traps.add(trap);
  const written = stale.write(name);
  await Promise.race([sent.promise, written]);
  network.traps.delete(trap);
  front.skew.us = skewUs;
  network.rowFilter = { isAbout, reaches: (device) => device !== holder };
  await Promise.all([front.stall(strandedMs), meanwhile(second).then(() => fresh.write(name))]);
  network.rowFilter = undefined;
  await written;
  await fresh.look(name);
}
