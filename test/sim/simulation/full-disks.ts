/** Fills simulated disks and frees them again. */
import { isFailure, type Random, type VirtualClock } from '#common';
import type { BlobInfo } from '#wire';
import { type Machine, reserveBytes } from './machine.ts';

export interface FullDiskParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly machines: readonly Machine[];
  readonly note: (what: string) => void;
}

const refillMs = 1000;
/** The most space that is left beyond the reserve, or in total. */
const slackBytesMax = 20_000;

/** A full-disk fault. One time in three the reserve is used up too, and deletions may fail. */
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
 * Keeps every disk full while `work` runs, with no other fault active. Freed space is filled again
 * within a second, and space borrowed from the reserve is not replaced.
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
  for (const machine of machines) await useDeadSpace(machine);
  // Refresh the devices' cached free space, which may be a second old.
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

/** A full device compacts its log for a write, so it is full only once that frees nothing. */
async function useDeadSpace(machine: Machine): Promise<void> {
  for (let hasRoom = true; hasRoom && machine.store !== undefined;) {
    await machine.fill(reserveBytes - slackBytesMax);
    await machine.store.status();
    const key = { id: '0'.repeat(32), hash: 0 };
    hasRoom = await machine.store.openBlob(key, { lengthHint: slackBytesMax }).then(
      (writer) => writer.abort().then(() => true),
      (error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        return false;
      },
    );
  }
  await machine.fill(reserveBytes - slackBytesMax);
}

/** The size of all blobs on all devices. Rows are omitted, as only compaction frees them. */
export async function blobBytesOn(machines: readonly Machine[]): Promise<number> {
  return (await blobsOn(machines)).reduce((bytes, { length }) => bytes + length, 0);
}

/** One entry for each replica. */
export async function blobsOn(machines: readonly Machine[]): Promise<BlobInfo[]> {
  const blobs: BlobInfo[] = [];
  const limit = 1000;
  for (const { store } of machines)
    for (let page = await store?.listBlobs({ limit }); page !== undefined;) {
      blobs.push(...page);
      const after = page.length < limit ? undefined : page.at(-1);
      page = after && (await store?.listBlobs({ limit, after }));
    }
  return blobs;
}
