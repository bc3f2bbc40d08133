/**
 * Streams a range of a blob, with one read ahead. A read costs the same calls whatever its size, so
 * a limited number of streams read 4 MiB at a time, and the others 1 MiB (../DESIGN.md).
 */
import { giveBack, shareLoan } from '#common';
import { type BlobKey, blobReadBytesMax, type DeviceService, localBlobReadBytesMax } from '#wire';
import type { Core } from '../core.ts';

export interface StreamRead {
  readonly bytes: number;
  /** Lent. They are shorter than `bytes` only at the blob's end. */
  readonly pieces: Promise<readonly Buffer[]>;
}

/** Each holds up to two reads. */
export const wideStreamsMax = 8;

/** Yields lent pieces of up to `blobReadBytesMax`. */
export async function* readStream(
  core: Core,
  offset: number,
  end: number,
  read: (at: number, bytesMax: number) => StreamRead,
): AsyncGenerator<Buffer, void> {
  const isWide = end - offset > blobReadBytesMax && core.wideStreams < wideStreamsMax;
  const start = (at: number): StreamRead | undefined => {
    if (at >= end) return undefined;
    const started = read(at, isWide ? localBlobReadBytesMax : blobReadBytesMax);
    // It may fail before it is awaited, which must not cause an unhandled rejection.
    started.pieces.catch(() => undefined);
    return started;
  };
  let at = offset;
  let ahead = start(at);
  let unsent: Buffer[] = [];
  if (isWide) core.wideStreams += 1;
  try {
    while (ahead !== undefined) {
      const expectedAt = at + ahead.bytes;
      unsent = cut(await ahead.pieces);
      for (const piece of unsent) at += piece.length;
      ahead = at < expectedAt ? undefined : start(at);
      for (let piece = unsent.shift(); piece !== undefined; piece = unsent.shift()) yield piece;
    }
  } finally {
    if (isWide) core.wideStreams -= 1;
    giveAllBack(unsent);
    ahead?.pieces.then(giveAllBack, () => undefined);
  }
}

function cut(pieces: readonly Buffer[]): Buffer[] {
  const parts: Buffer[] = [];
  for (const piece of pieces)
    if (piece.length > blobReadBytesMax) {
      for (let at = 0; at < piece.length; at += blobReadBytesMax)
        parts.push(shareLoan(piece, at, at + blobReadBytesMax));
      giveBack(piece);
    } else if (piece.length > 0) parts.push(piece);
  return parts;
}

/** Splits a read that is too long for a remote device. */
export function readPieces(
  device: DeviceService,
  key: BlobKey,
  offset: number,
  length: number,
): Promise<Buffer[]> {
  if (length <= blobReadBytesMax || device.contact === undefined)
    return device.readBlob(key, offset, length).then((bytes) => [bytes]);
  const reads: Promise<Buffer>[] = [];
  for (let at = 0; at < length; at += blobReadBytesMax)
    reads.push(device.readBlob(key, offset + at, Math.min(blobReadBytesMax, length - at)));
  return Promise.all(reads);
}

/** Latency estimates come mostly from shorter calls, beside which a long read would look late. */
export function hedgeFloorMsOf({ settings }: Core, readBytes: number): number {
  const { hedgeFloorMs, hedgeCeilingMs } = settings;
  return Math.min(hedgeCeilingMs, (hedgeFloorMs * readBytes) / blobReadBytesMax);
}

export function giveAllBack(pieces: readonly Buffer[]): void {
  for (const piece of pieces) giveBack(piece);
}
