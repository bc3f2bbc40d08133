/** Hedged blob reads: from the primaries first, and then from the handoffs. */
import { Failure, giveBack, isFailure } from '#common';
import {
  type BlobInfo,
  type BlobKey,
  blobReadBytesMax,
  type DeviceService,
  localBlobReadBytesMax,
} from '#wire';
import type { Core } from '../core.ts';
import { type HedgedOutcome, type HedgedRequest, readOrder, sendHedged } from '../gather.ts';
import { searchedHandoffs } from '../handoff.ts';
import { quorumFailure, type ReplicaFailure, thresholdsOf } from '../quorum.ts';
import type { Replica, ReplicaSet } from '../replica.ts';
import { blobMissing } from './blob-key.ts';
import type { BlobPlaces } from './blob-places.ts';
import type { BlobRepair } from './blob-repair.ts';
import { giveAllBack, hedgeFloorMsOf, readPieces } from './read-stream.ts';

export class BlobReader {
  private readonly core: Core;
  private readonly repair: BlobRepair;
  private readonly places: BlobPlaces;

  constructor(core: Core, repair: BlobRepair, places: BlobPlaces) {
    this.places = places;
    this.core = core;
    this.repair = repair;
  }

  read(id: string, offset: number, length: number): Promise<Buffer> {
    checkRange(offset, length, blobReadBytesMax);
    // The buffer of a read that lost the hedge returns to its pool.
    return this.first(id, (device, key) => device.readBlob(key, offset, length), {
      late: giveBack,
    });
  }

  /** One read of a stream, which may be longer than a remote device accepts. */
  readForStream(id: string, offset: number, length: number): Promise<Buffer[]> {
    checkRange(offset, length, localBlobReadBytesMax);
    return this.first(id, (device, key) => readPieces(device, key, offset, length), {
      late: giveAllBack,
      hedgeFloorMs: hedgeFloorMsOf(this.core, length),
    });
  }

  async find(id: string): Promise<BlobInfo | undefined> {
    try {
      return await this.first(id, async (device, key) => {
        const info = await device.statBlob(key);
        if (info === undefined) throw blobMissing(key);
        return info;
      });
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }
  }

  private async first<T>(
    id: string,
    run: (device: DeviceService, key: BlobKey) => Promise<T>,
    options: Pick<HedgedRequest<T>, 'late' | 'hedgeFloorMs'> = {},
  ): Promise<T> {
    const asked: { key: BlobKey; lackingMin: number; near: readonly ReplicaFailure[] }[] = [];
    for (const key of this.places.of(id)) {
      const primaries = this.core.ownersOf(key.hash);
      const isConclusive = (failures: readonly ReplicaFailure[]) =>
        failures.filter(({ error }) => isFailure(error, 'missing')).length >=
        absenceQuorum(primaries);
      const order = readOrder(primaries, key.hash, 'blob', { prefersLocal: true });
      const near = await this.hedge(order, (to) => run(to, key), { ...options, isConclusive });
      const answer = near.answers[0];
      this.repairLater(key, near.failures, answer !== undefined);
      if (answer !== undefined && asked.length > 0) this.places.noteFound(key);
      if (answer !== undefined) return answer.value;
      asked.push({ key, lackingMin: absenceQuorum(primaries), near: near.failures });
    }
    const verdicts: Failure[] = [];
    for (const { key, lackingMin, near } of asked) {
      const handoffs = searchedHandoffs(this.core, key.hash);
      const far = await this.hedge(handoffs, (to) => run(to, key), options);
      if (far.answers[0] !== undefined) return far.answers[0].value;
      verdicts.push(verdictOf(key, lackingMin, near, far.failures));
    }
    // A place that did not answer may have a good copy.
    const doubts = verdicts.filter(({ kind }) => kind !== 'missing');
    throw doubts.find(({ kind }) => kind !== 'corrupt') ?? doubts[0] ?? blobMissing({ id });
  }

  private hedge<T>(
    candidates: readonly Replica[],
    run: (device: DeviceService) => Promise<T>,
    options: Pick<HedgedRequest<T>, 'late' | 'hedgeFloorMs' | 'isConclusive'>,
  ): Promise<HedgedOutcome<T>> {
    const send = (replica: Replica) => replica.call('blob', 0, run);
    return sendHedged<T>({
      wheel: this.core.wheel,
      kind: 'blob',
      candidates,
      needed: 1,
      send,
      ...options,
    });
  }

  private repairLater(key: BlobKey, failures: readonly ReplicaFailure[], wasRead: boolean): void {
    for (const { device, error } of failures) {
      const absent = wasRead && isFailure(error, 'missing');
      if (absent || isFailure(error, 'corrupt')) this.repair.later(key, device);
    }
  }
}

/** How many primaries must lack a blob to prove it absent. The old ring has one fewer. */
export function absenceQuorum(primaries: ReplicaSet): number {
  const { length, newcomers } = primaries;
  const smallest = newcomers === undefined ? length : length - 1;
  return length - thresholdsOf(smallest).majority + 1;
}

/**
 * An acknowledged blob is on a majority, so it is missing if enough primaries and all handoffs lack
 * it. A corrupt copy proves nothing about the copies that could not be read.
 */
function verdictOf(
  key: BlobKey,
  lackingMin: number,
  near: readonly ReplicaFailure[],
  far: readonly ReplicaFailure[],
): Failure {
  const all = near.concat(far);
  const bad = all.find(({ error }) => isFailure(error, 'corrupt'));
  if (bad !== undefined) {
    const allAnswered = all.every(
      ({ error }) => isFailure(error, 'corrupt') || isFailure(error, 'missing'),
    );
    if (!allAnswered) return quorumFailure('blob', all);
    const message =
      'All replicas of the blob are corrupt. Restore the object or volume from a backup';
    return new Failure('corrupt', 'blob-corrupt', message, {
      facts: { id: key.id },
      cause: bad.error,
    });
  }
  const lacking = near.filter(({ error }) => isFailure(error, 'missing')).length;
  const isMissingOnHandoffs = far.every(({ error }) => isFailure(error, 'missing'));
  if (lacking >= lackingMin && isMissingOnHandoffs) return blobMissing(key);
  return quorumFailure('blob', all);
}

function checkRange(offset: number, length: number, lengthMax: number): void {
  const good =
    Number.isSafeInteger(offset) &&
    offset >= 0 &&
    Number.isSafeInteger(length) &&
    length >= 0 &&
    length <= lengthMax;
  if (good) return;
  const message = 'Invalid byte range for a blob read. Report this as a bug';
  throw new Failure('invalid', 'bad-range', message, { facts: { offset, length } });
}
