/**
 * Reconstructs a fragment from k others, chunk by chunk, regardless of segment boundaries. Corrupt
 * or unreachable sources are replaced on the fly.
 */

import { giveBack, isFailure } from '#common';
import {
  type Code,
  codeOfId,
  decodeTrailer,
  encodeTrailer,
  fragmentId,
  fragmentOf,
  joinPieces,
  ReedSolomon,
  readPieces,
  trailerBytes,
} from '#quorum';
import { type BlobKey, blobReadBytesMax, longReadBytes } from '#wire';
import type { DeviceClient } from '../device-client.ts';
import type { CopyOutcome } from './row-copy.ts';

const shortStepBytes = 262_144;
/** The limit applies to all k sources together. */
const longStepMibMax = 16;

export interface FragmentSource {
  readonly index: number;
  readonly peer: DeviceClient;
}

export interface FragmentWork {
  /** The fragment to reconstruct. */
  readonly key: BlobKey;
  readonly length: number;
  readonly sources: readonly FragmentSource[];
  readonly target: DeviceClient;
  readonly wait: (bytes: number) => Promise<void>;
}

export async function reconstructFragment(work: FragmentWork): Promise<CopyOutcome> {
  const { blobId, index } = fragmentOf(work.key.id);
  const code = codeOfId(blobId);
  if (code === undefined) return { outcome: 'irreparable', reason: 'no fragment' };
  const sources = new Sources(work, blobId, code);
  const dataBytes = work.length - trailerBytes;
  try {
    const trailer = await sources.trailer(dataBytes);
    const stepBytes = await sources.chooseStepBytes();
    const { target, key, wait } = work;
    const writer = await target.call((service) =>
      service.openBlob(key, { lengthHint: work.length }),
    );
    try {
      const coder = new ReedSolomon(code.k, code.m);
      for (let offset = 0; offset < dataBytes; offset += stepBytes) {
        const length = Math.min(stepBytes, dataBytes - offset);
        await wait(length * (code.k + 1));
        const present = await sources.read(offset, length);
        const pieces = new Map([...present].map(([at, bytes]) => [at, [bytes]]));
        const rebuilt = coder.recover(pieces, [index], length);
        for (const bytes of present.values()) giveBack(bytes);
        await target.call(() => writer.append(rebuilt));
      }
      await target.call(() => writer.append([encodeTrailer({ ...trailer, index })]));
      await target.call(() => writer.commit());
    } catch (error) {
      // Not awaited, because a hung device would block all other copies.
      void writer.abort();
      throw error;
    }
    target.writtenBytes += work.length;
    return { outcome: 'copied', bytes: work.length, written: 1 };
  } catch (error) {
    if (error === tooFew) return sources.verdict();
    return { outcome: 'failed', error };
  }
}

const tooFew = new Error('too few fragments');

/** Reads from k sources, and replaces one that fails with a spare. */
class Sources {
  private readonly key: BlobKey;
  private readonly blobId: string;
  private readonly code: Code;
  private chosen: FragmentSource[];
  private readonly spare: FragmentSource[];
  private away: unknown;

  constructor({ key, sources }: FragmentWork, blobId: string, code: Code) {
    this.key = key;
    this.blobId = blobId;
    this.code = code;
    this.spare = [...sources];
    this.chosen = [];
    while (this.chosen.length < code.k) {
      const next = this.takeSpare();
      if (next === undefined) break;
      this.chosen.push(next);
    }
  }

  async chooseStepBytes(): Promise<number> {
    const areHard = await Promise.all(this.chosen.map(({ peer }) => peer.isHardDisk()));
    if (!areHard.includes(true)) return shortStepBytes;
    const shareBytes = Math.ceil(longStepMibMax / this.code.k) * blobReadBytesMax;
    return Math.min(longReadBytes, shareBytes);
  }

  /** Returns the trailer that the sources share. A source with a different trailer is rejected. */
  async trailer(dataBytes: number) {
    const ends = await this.read(dataBytes, trailerBytes, (bytes, index) => {
      decodeTrailer(bytes, this.blobId, this.code, index);
    });
    const [first] = ends;
    if (first === undefined) throw tooFew;
    return decodeTrailer(first[1], this.blobId, this.code, first[0]);
  }

  async read(
    offset: number,
    length: number,
    check: (bytes: Buffer, index: number) => void = () => undefined,
  ): Promise<Map<number, Buffer>> {
    const found = new Map<number, Buffer>();
    for (;;) {
      const open = this.chosen.filter(({ index }) => !found.has(index));
      if (found.size + open.length < this.code.k) throw tooFew;
      await Promise.all(
        open.map(async (source) => {
          try {
            const bytes = await this.readOne(source, offset, length);
            check(bytes, source.index);
            found.set(source.index, bytes);
          } catch (error) {
            this.replace(source, error);
          }
        }),
      );
      if (found.size >= this.code.k) return found;
    }
  }

  /** Too few reachable fragments are intact, but an unreachable device may hold more. */
  verdict(): CopyOutcome {
    if (this.away !== undefined) return { outcome: 'failed', error: this.away };
    return {
      outcome: 'irreparable',
      reason: `fewer than ${this.code.k} intact fragments are left`,
    };
  }

  private async readOne({ index, peer }: FragmentSource, offset: number, length: number) {
    const key = { id: fragmentId(this.blobId, index), hash: this.key.hash };
    const bytes = joinPieces(
      await peer.call((service) => readPieces(service, key, offset, length)),
    );
    peer.readBytes += bytes.length;
    if (bytes.length < length) throw tooFew;
    return bytes;
  }

  private replace(source: FragmentSource, error: unknown): void {
    if (isFailure(error) && error.kind !== 'corrupt' && error.kind !== 'missing') this.away = error;
    else if (!isFailure(error) && error !== tooFew) throw error;
    this.chosen = this.chosen.filter((one) => one !== source);
    const other = this.takeSpare();
    if (other !== undefined) this.chosen.push(other);
  }

  /** Several devices may have the same fragment. */
  private takeSpare(): FragmentSource | undefined {
    const at = this.spare.findIndex(({ index }) => this.chosen.every((one) => one.index !== index));
    return at < 0 ? undefined : this.spare.splice(at, 1)[0];
  }
}
