/** Two orders of events that chance hardly brings about. They are arranged here, and judged by the names' models like everything else. */
import type { Random, VirtualClock } from '#common';
import type { RowKey } from '#wire';
import { objectTable } from '../../../objects/rows/tables.ts';
import type { Doubts } from '../simulation/doubts.ts';
import type { Network } from '../simulation/network.ts';
import type { ObjectApiNode } from './object-api-node.ts';
import type { ObjectClient } from './object-clients.ts';
import type { ObjectName } from './object-name.ts';

export interface MomentParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly network: Network;
  readonly doubts: Doubts;
  /** One for each API node, which it alone uses. */
  readonly clients: readonly ObjectClient[];
  readonly fronts: readonly ObjectApiNode[];
}

/** Shorter than a call's timeout. */
const stallMs = 1_200;
/** A write is given up after 10 seconds, and enabling versioning takes up to 6. */
const lateMs = 30_000;

const isHeadOf = (name: ObjectName) => (row: RowKey) =>
  row.table === objectTable && row.sort === name.name;

/** A writer stalls after it has asked for the head. Meanwhile the other API node deletes that head's version, and writes again. */
export async function overtakeWriter(parts: MomentParts, name: ObjectName): Promise<void> {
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
  { doubts, clients: [client] }: MomentParts,
  name: ObjectName,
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
