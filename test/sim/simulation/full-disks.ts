/** Disks fill, and later have space again. */
import type { Random, VirtualClock } from '#common';
import type { BlobInfo } from '#wire';
import { type Machine, reserveBytes } from './machine.ts';

export interface FullDiskParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly machines: readonly Machine[];
  readonly note: (what: string) => void;
}

const refillMs = 1000;
/** Left above the reserve, or in all. */
const slackBytesMax = 20_000;

/**
 * As a fault among others, for so long. Two times in three the devices keep their reserve; otherwise another program has taken that too, and
 * even deletions may fail.
 */
export async function fillFor(parts: FullDiskParts, forMs: number): Promise<void> {
  const { time, random, machines, note } = parts;
  const keepsReserve = random.below(3) > 0;
  note(`full disks ${machines.map(({ name }) => name)}${keepsReserve ? '' : ', reserve and all'}`);
  for (const machine of machines)
    await machine.fill((keepsReserve ? reserveBytes : 0) + random.below(slackBytesMax));
  await time.sleep(forMs);
  for (const machine of machines) machine.makeRoom();
}

/**
 * Keeps every disk full while `work` runs, for checks of what must succeed then; call it when nothing else is wrong. Space that is freed is taken
 * again within a second, and what is borrowed from the reserve is not replaced.
 */
export async function whileFull<T>(
  { time, machines, note }: Omit<FullDiskParts, 'random'>,
  work: () => Promise<T>,
): Promise<T> {
  note('all disks are full');
  let isFull = true;
  const fill = async () => {
    for (const machine of machines) if (isFull) await machine.fill(reserveBytes - slackBytesMax);
  };
  await fill();
  // Otherwise the devices would go by their last poll for up to a second, and tell the gateways that there is space.
  for (const { store } of machines) await store?.status();
  const refilling = (async () => {
    while (isFull) await time.sleep(refillMs).then(fill);
  })();
  try {
    return await work();
  } finally {
    isFull = false;
    await refilling;
    for (const machine of machines) machine.makeRoom();
    note('all disks have room');
  }
}

/** The length of all blobs on all devices. Rows are left out: their space comes back with compaction. */
export async function blobBytesOn(machines: readonly Machine[]): Promise<number> {
  return (await blobsOn(machines)).reduce((bytes, { length }) => bytes + length, 0);
}

/** One entry for each replica. */
export async function blobsOn(machines: readonly Machine[]): Promise<BlobInfo[]> {
  const blobs: BlobInfo[] = [];
  const limit = 1000;
  for (const { store } of machines)
    for (let page = await store?.listBlobs({ limit }); page !== undefined; ) {
      blobs.push(...page);
      const after = page.length < limit ? undefined : page.at(-1);
      page = after && (await store?.listBlobs({ limit, after }));
    }
  return blobs;
}
