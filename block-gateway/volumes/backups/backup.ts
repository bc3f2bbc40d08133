/** Writes a snapshot's changes as objects of up to 8 MiB, and then the manifest. */

import { Failure } from '#common';
import { Ciphers } from '../../engine/ciphers.ts';
import type { EngineContext } from '../../engine/context.ts';
import type { VolumeHead } from '../../engine/head/head.ts';
import { dataEntry, EntryList, entriesMax, zeroEntry } from '../../engine/map/entries.ts';
import type { Pin } from '../../engine/points/pin-rows.ts';
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { bytesOf, sectorBytes } from '../../engine/units.ts';
import { volumeIdOf } from '../contents/content-row.ts';
import type { OpenPoint } from '../service.ts';
import {
  backupDataBytesMax,
  encodeBackupObject,
  encodeManifest,
  manifestName,
  objectName,
} from './backup-format.ts';
import type { BackupRecord, BackupRequest } from './backup-types.ts';
import { type ChangedRange, changedRanges, checkNotCancelled } from './changed-ranges.ts';
import { findChainFault } from './check-chain.ts';

export interface BackupSource {
  readonly context: EngineContext;
  readonly head: VolumeHead;
  /** Without a snapshot, opens the current state. */
  readonly open: (snapshot: string | undefined) => Promise<OpenPoint>;
}

export async function backUp(source: BackupSource, input: BackupRequest): Promise<BackupRecord> {
  const { head, open } = source;
  const request = await withSoundParent(head, input);
  const { parent, snapshot } = request;
  const now = await open(snapshot);
  try {
    if (parent === undefined) return await shipPoint(source, request, now);
    const before = await open(parent.snapshot);
    try {
      return await shipPoint(source, request, now, before);
    } finally {
      await before.release();
    }
  } finally {
    await now.release();
  }
}

/** Drops a parent that lacks objects, may be wrong, or has another key than the volume. */
async function withSoundParent(head: VolumeHead, request: BackupRequest): Promise<BackupRequest> {
  const { parent: record, ...full } = request;
  if (record === undefined) return request;
  if (record.volume !== volumeIdOf(head))
    throw new Failure(
      'invalid',
      'bad-backup',
      'The parent backup belongs to another volume. Create a full backup',
    );
  const { store, signal } = request;
  const keyId = head.encryption?.keyId ?? null;
  const fault = await findChainFault({ record, store, keyId, signal });
  if (fault === undefined) return request;
  request.onFull?.(fault.message);
  return full;
}

async function shipPoint(
  source: BackupSource,
  request: BackupRequest,
  now: OpenPoint,
  before?: OpenPoint,
): Promise<BackupRecord> {
  const { context, head } = source;
  const { keys, clock } = context;
  const ranges = changesOf(source, now, before, request.signal);
  const ciphers = await Ciphers.open(keys, head.encryption);
  const { pin, volume: point } = now;
  return await ship({ request, head, pin, point, ciphers, ranges, nowUs: clock.nowUs() });
}

/** Whether the volume was written after the snapshot. Cleaning does not count. */
export async function isChangedSince(source: BackupSource, snapshot: string): Promise<boolean> {
  const before = await source.open(snapshot);
  try {
    const now = await source.open(undefined);
    try {
      if (now.pin.sizeBytes !== before.pin.sizeBytes) return true;
      for await (const _range of changesOf(source, now, before)) return true;
      return false;
    } finally {
      await now.release();
    }
  } finally {
    await before.release();
  }
}

export function changesOf(
  { context: { blobs }, head }: BackupSource,
  now: OpenPoint,
  before: OpenPoint | undefined,
  signal?: AbortSignal,
): AsyncIterable<ChangedRange> {
  const points = { now: now.volume, before: before?.volume };
  const { lineage } = now.pin;
  const isOneLineage = lineage !== undefined && lineage === before?.pin.lineage;
  return changedRanges({ blobs, volumeId: head.id, ...points, isOneLineage, signal });
}

interface Shipping {
  readonly request: BackupRequest;
  readonly head: VolumeHead;
  readonly pin: Pin;
  readonly point: ReadOnlyVolume;
  readonly ciphers: Ciphers;
  readonly ranges: AsyncIterable<ChangedRange>;
  readonly nowUs: number;
}

const pieceBytes = 1024 * 1024;

async function ship(parts: Shipping): Promise<BackupRecord> {
  const { request, head, pin, nowUs } = parts;
  const shipment = new Shipment(parts);
  for await (const range of parts.ranges) {
    checkNotCancelled(request.signal);
    await shipment.add(range);
  }
  await shipment.send();
  const { objects, changedBytes, shippedBytes } = shipment;
  const manifest = encodeManifest({
    volume: head.id,
    sizeBytes: pin.sizeBytes,
    createdUs: nowUs,
    objects,
    dataBytes: changedBytes,
    mayBeParent: true,
    ...(head.encryption === undefined ? {} : { encryption: head.encryption }),
  });
  await request.store.put(manifestName(request.prefix), [manifest]);
  const { parent } = request;
  return {
    id: request.id,
    volume: volumeIdOf(head),
    snapshot: pin.id,
    sizeBytes: pin.sizeBytes,
    createdUs: nowUs,
    prefix: request.prefix,
    chain: parent === undefined ? [] : [...parent.chain, parent.prefix],
    objects,
    changedBytes,
    shippedBytes: shippedBytes + manifest.length,
  };
}

class Shipment {
  private readonly parts: Shipping;
  private entries = new EntryList();
  private data: Buffer | undefined;
  private used = 0;
  objects = 0;
  changedBytes = 0;
  shippedBytes = 0;

  constructor(parts: Shipping) {
    this.parts = parts;
  }

  async add(range: ChangedRange): Promise<void> {
    const { offset, length, hole } = range;
    if (hole) {
      if (this.entries.count >= entriesMax) await this.send();
      this.entries.add(offset / sectorBytes, length / sectorBytes, zeroEntry);
      return;
    }
    for (let done = 0; done < length; ) {
      const freeBytes = backupDataBytesMax - this.used;
      if (freeBytes === 0 || this.entries.count >= entriesMax) {
        await this.send();
        continue;
      }
      const bytes = Math.min(length - done, freeBytes, pieceBytes);
      this.data ??= Buffer.alloc(backupDataBytesMax);
      await this.parts.point.read(offset + done, bytes, this.data, this.used);
      this.entries.add((offset + done) / sectorBytes, bytes / sectorBytes, dataEntry);
      this.used += bytes;
      done += bytes;
    }
  }

  async send(): Promise<void> {
    const { entries, parts } = this;
    if (entries.count === 0) return;
    const { request, head, ciphers } = parts;
    const number = ++this.objects;
    const data = this.data?.subarray(0, this.used) ?? Buffer.alloc(0);
    const object = { volume: head.id, number, entries, data };
    const chunks = encodeBackupObject(object, ciphers.of(head.id));
    await request.store.put(objectName(request.prefix, number), chunks);
    this.changedBytes += this.used;
    this.shippedBytes += bytesOf(chunks);
    this.entries = new EntryList();
    // The backup store may still reference the buffer.
    this.data = undefined;
    this.used = 0;
    request.onProgress?.({ doneBytes: this.changedBytes, totalBytes: parts.point.liveBytes });
  }
}
