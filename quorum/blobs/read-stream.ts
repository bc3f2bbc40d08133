/**
 * Streams a range of a blob, with one read ahead. A read costs the same calls whatever its size, so
 * a limited number of streams read 4 MiB at a time, and the others 1 MiB. Hard disks are read in
 * still longer *runs* while memory lasts (../DESIGN.md). All of that takes spare memory. Without
 * any, a stream reads `narrowReadBytes` at a time, and nothing ahead.
 */
import { giveBack, type SpareMemory, shareLoan } from '#common';
import {
  type BlobKey,
  blobReadBytesMax,
  type DeviceService,
  localBlobReadBytesMax,
  longReadBytes,
} from '#wire';
import type { Core } from '../core.ts';
import type { Replica } from '../replica.ts';
import { bytesOf } from './blob-key.ts';

export interface StreamRead {
  readonly bytes: number;
  /** The pieces are lent. Together they are shorter than `bytes` only at the blob's end. */
  readonly pieces: Promise<readonly Buffer[]>;
}

export interface StreamRange {
  readonly offset: number;
  readonly end: number;
  /** The number of devices over which each read is striped. */
  readonly width: number;
  readonly owners: () => readonly Replica[];
}

/** The caller's own reservation covers a read of this size. */
export const narrowReadBytes = 64 * 1024;
/** Each stream holds up to two reads. */
export const wideStreamsMax = 32;
/** The memory for all runs of a thread. */
export const runMemoryBytesMax = 128 * 1024 * 1024;
export const deviceRunBytes = 2 * longReadBytes;

/** Yields lent pieces of up to `blobReadBytesMax`. */
export async function* readStream(
  core: Core,
  { offset, end, width, owners }: StreamRange,
  read: (at: number, bytesMax: number) => StreamRead,
): AsyncGenerator<Buffer, void> {
  const isLong = end - offset > blobReadBytesMax;
  const isWide = isLong && core.wideStreams < wideStreamsMax;
  const usualBytes = isWide ? longReadBytes : blobReadBytesMax;
  /** The reservation of each read that is in flight or not yet sent, oldest first. */
  const reserved: { readonly runBytes: number; readonly spare: SpareMemory }[] = [];
  const releaseOldest = () => {
    const oldest = reserved.shift();
    core.runBytes -= oldest?.runBytes ?? 0;
    oldest?.spare.release();
  };
  let at = offset;
  const start = (): StreamRead | undefined => {
    if (at >= end) return undefined;
    const seeks = isLong && owners().some((owner) => owner.isHardDisk());
    let runBytes = seeks ? runBytesOf(end - at, width) : 0;
    // Other streams keep the disks busy then, and need the memory for their own runs.
    if (seeks && reserved.length > 0 && core.runBytes + runBytes > runMemoryBytesMax / 2)
      return undefined;
    if (core.runBytes + runBytes > runMemoryBytesMax) runBytes = 0;
    const wantedBytes = Math.min(runBytes || usualBytes, Math.max(end - at, 2 * narrowReadBytes));
    const spare = core.memoryBudget.takeSpare(wantedBytes, 2 * narrowReadBytes);
    if (spare.bytes === 0 && reserved.length > 0) return undefined;
    const isShrunk = spare.bytes < wantedBytes;
    if (isShrunk) runBytes = 0;
    core.runBytes += runBytes;
    reserved.push({ runBytes, spare });
    const started = read(at, isShrunk ? spare.bytes || narrowReadBytes : runBytes || usualBytes);
    // The read may fail before it is awaited, which must not cause an unhandled rejection.
    started.pieces.catch(() => undefined);
    return started;
  };
  let ahead: StreamRead | undefined;
  let unsent: Buffer[] = [];
  if (isWide) core.wideStreams += 1;
  try {
    for (ahead = start(); ahead !== undefined; ahead ??= start()) {
      const { bytes } = ahead;
      unsent = cut(await ahead.pieces);
      at = bytesOf(unsent) < bytes ? end : at + bytes;
      ahead = start();
      for (let piece = unsent.shift(); piece !== undefined; piece = unsent.shift()) yield piece;
      releaseOldest();
      core.memoryBudget.noteUsed(bytes);
    }
  } finally {
    if (isWide) core.wideStreams -= 1;
    while (reserved.length > 0) releaseOldest();
    giveAllBack(unsent);
    ahead?.pieces.then(giveAllBack, () => undefined);
  }
}

/**
 * A short remainder is not worth a seek of its own, and a wide code must leave memory to others.
 */
function runBytesOf(leftBytes: number, width: number): number {
  if (leftBytes <= localBlobReadBytesMax) return leftBytes;
  return Math.min(leftBytes, Math.min(width, 2) * deviceRunBytes);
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

/** Takes over the pieces' loans. Copies only if there are several pieces. */
export function joinPieces(pieces: readonly Buffer[]): Buffer {
  const [first] = pieces;
  if (pieces.length === 1 && first !== undefined) return first;
  const whole = Buffer.concat(pieces);
  giveAllBack(pieces);
  return whole;
}

/** Latency estimates come mostly from shorter calls, beside which a long read would look late. */
export function hedgeFloorMsOf({ settings }: Core, readBytes: number): number {
  const { hedgeFloorMs, hedgeCeilingMs } = settings;
  return Math.min(hedgeCeilingMs, (hedgeFloorMs * readBytes) / blobReadBytesMax);
}

export function giveAllBack(pieces: readonly Buffer[]): void {
  for (const piece of pieces) giveBack(piece);
}
