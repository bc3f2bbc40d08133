/** Sends an object's stored bytes to a peer: with its row if small, otherwise first in pieces. */
import { Buffer } from 'node:buffer';
import { Gate, giveBack, inParallel } from '#common';
import { type Container, storageClassField } from '#objects';
import {
  encodeObjectRow,
  isCompressed,
  type ObjectRow,
  readBlobs,
  withActiveExpiry,
} from '#objects/for-replicator';
import type { BucketSite, OfferContent } from '../bucket-calls.ts';
import { bucketRef } from '../bucket-settings.ts';
import { isLocalField } from './merge-offer.ts';

export interface OutgoingContent {
  readonly container: Container;
  readonly region: string;
  readonly row: ObjectRow & { readonly body?: Buffer | undefined };
  /** The same for every attempt to send these bytes. */
  readonly transfer: string;
  readonly signal?: AbortSignal | undefined;
}

/** In flight to one peer: 240 MiB/s at a round trip of 100 ms. */
const windowBytes = 24 * 1024 * 1024;
const piecesInFlightMax = 6;
/** The IDs of all pieces must fit into one row. */
const piecesMax = 160_000;
/** The row's entries are longer if a blob is compressed. */
const compressedPiecesMax = 135_000;
const waitingMax = 100_000;

export async function metaOf({ context }: BucketSite, row: ObjectRow): Promise<Buffer> {
  const [info, { version }] = [withActiveExpiry(row), row];
  const fields = Object.entries(info.system).filter(([name]) => !isLocalField(name));
  const system = await context.encryption.unwrap(Object.fromEntries(fields));
  const shared = version && {
    version: {
      order: version.order,
      isNull: version.isNull,
      kind: version.kind,
      foreignId: version.foreignId,
    },
  };
  return encodeObjectRow({ info: { ...info, system }, blobs: [], ...shared });
}

export class ContentSender {
  private readonly site: BucketSite;
  private readonly windows = new Map<string, Gate>();

  constructor(site: BucketSite) {
    this.site = site;
  }

  async send<T>(
    sending: OutgoingContent,
    commit: (content: OfferContent) => Promise<T>,
  ): Promise<T> {
    const { row, transfer } = sending;
    const { size } = row.info;
    const meta = await metaOf(this.site, row);
    if (row.blobs.length === 0) return await commit({ meta, body: row.body ?? Buffer.alloc(0) });
    const release = this.site.context.garbage.hold(row.blobs);
    try {
      if (size <= this.site.pieceBytes)
        return await this.withRange(sending, { offset: 0, length: size }, (body) =>
          commit({ meta, body }),
        );
      await this.stage(sending);
    } finally {
      release();
    }
    return await commit({ meta, transfer });
  }

  private async stage(sending: OutgoingContent): Promise<void> {
    const { container, region, transfer } = sending;
    const { size, system } = sending.row.info;
    const [peer, bucket] = [this.site.link.call(region, false), bucketRef(container)];
    const pieceBytes = Math.max(this.site.pieceBytes, Math.ceil(size / piecesMax));
    const staged = new Set(await peer.staged(bucket, transfer));
    const indexes = Array.from({ length: Math.ceil(size / pieceBytes) }, (_, index) => index);
    const compresses =
      indexes.length <= compressedPiecesMax && sending.row.blobs.some(isCompressed);
    const fields = {
      transfer,
      storageClass: system[storageClassField],
      ...(compresses && { compresses }),
    };
    await inParallel(
      indexes.filter((index) => !staged.has(index)),
      piecesInFlightMax,
      (index) => {
        const offset = index * pieceBytes;
        return this.withRange(
          sending,
          { offset, length: Math.min(pieceBytes, size - offset) },
          (bytes) => peer.stage(bucket, { ...fields, index, bytes }),
        );
      },
    );
  }

  /** A bucket queues at most one window for the link, so buckets share the link fairly. */
  private withRange<T>(
    { container, region, row, signal }: OutgoingContent,
    { offset, length }: { readonly offset: number; readonly length: number },
    use: (bytes: Buffer) => Promise<T>,
  ): Promise<T> {
    const { context } = this.site;
    const openedMs = context.clock.monotonicMs();
    const read = async () => {
      signal?.throwIfAborted();
      const bytes = Buffer.allocUnsafe(length);
      let filled = 0;
      for await (const chunk of readBlobs(context, row.blobs, { offset, length, openedMs })) {
        filled += chunk.copy(bytes, filled);
        giveBack(chunk);
      }
      return await use(bytes.subarray(0, filled));
    };
    // The piece, and the message that carries it.
    const step = { job: `replication to ${region}`, bytes: 2 * length };
    return this.within(`${region} ${container.id}`, length, () =>
      this.within(region, length, () => context.memoryBudget.step(step, read)),
    );
  }

  private async within<T>(name: string, bytes: number, work: () => Promise<T>): Promise<T> {
    const window = this.windows.getOrInsertComputed(
      name,
      () => new Gate({ name, inFlightMax: windowBytes, waitingMax }),
    );
    try {
      return await window.within(work, bytes);
    } finally {
      if (window.inUse === 0) this.windows.delete(name);
    }
  }
}
