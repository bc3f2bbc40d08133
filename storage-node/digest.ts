/**
 * The aggregate of a partition key: its row count, its bytes, and an order-independent digest of
 * (sort, version). The digest is two sums of hashes modulo 2^32, so a row can be added and
 * subtracted. Changing the hash (docs/formats/device-index.md) would make all replicas differ.
 */
import type { Aggregate, Row, Version } from '#wire';
import { finishMix, mix, murmur1, murmur2 } from './mixing.ts';

export interface Sums {
  rows: number;
  bytes: number;
  low: number;
  high: number;
}

export function emptySums(): Sums {
  return { rows: 0, bytes: 0, low: 0, high: 0 };
}

type CountedRow = Pick<Row, 'deleted' | 'bytes' | 'version'>;

export function count(sums: Sums, sort: string, row: CountedRow, sign: 1 | -1): void {
  if (!row.deleted) {
    sums.rows += sign;
    sums.bytes += sign * row.bytes;
  }
  const { low, high } = lanesOfRow(sort, row.version);
  sums.low = (sums.low + sign * low) >>> 0;
  sums.high = (sums.high + sign * high) >>> 0;
}

/** A tombstone that a sparse scan omits, which counts as a row. */
export function sumsOfOmitted(sort: string, version: Version): Sums {
  const { low, high } = lanesOfRow(sort, version);
  return { rows: 1, bytes: 0, low, high };
}

export function addSums(to: Sums, added: Readonly<Sums>): void {
  to.rows += added.rows;
  to.bytes += added.bytes;
  to.low = (to.low + added.low) >>> 0;
  to.high = (to.high + added.high) >>> 0;
}

export interface DigestLanes {
  readonly low: number;
  readonly high: number;
}

export function lanesOfRow(sort: string, version: Version): DigestLanes {
  return {
    low: laneOf(sort, version, 0x9747b28c, murmur1, murmur2),
    high: laneOf(sort, version, 0x5bd1e995, 0x239b961b, 0xab0e9789),
  };
}

const blobVersion: Version = { timeUs: 0, coordinator: 0 };

/** Blobs are immutable, so the ID identifies the content. */
export function lanesOfBlob(id: string): DigestLanes {
  return lanesOfRow(id, blobVersion);
}

/** Adds to an encoded digest: low lane, then high lane, little-endian. */
export function addLanes(to: Buffer, at: number, { low, high }: DigestLanes): void {
  to.writeUInt32LE((to.readUInt32LE(at) + low) >>> 0, at);
  to.writeUInt32LE((to.readUInt32LE(at + 4) + high) >>> 0, at + 4);
}

/** MurmurHash3 (32 bits) over the UTF-16 units of the sort key, then the version. */
function laneOf(sort: string, version: Version, seed: number, c1: number, c2: number): number {
  let hash = seed;
  for (let at = 0; at < sort.length; at++) hash = mix(hash, sort.charCodeAt(at), c1, c2);
  hash = mix(hash, Math.floor(version.timeUs / 2 ** 32), c1, c2);
  hash = mix(hash, version.timeUs >>> 0, c1, c2);
  hash = mix(hash, version.coordinator, c1, c2);
  if (version.epoch) hash = mix(hash, version.epoch, c1, c2);
  return finishMix(hash, sort.length);
}

export function aggregateOf(sums: Sums): Aggregate {
  const digest = sums.high.toString(16).padStart(8, '0') + sums.low.toString(16).padStart(8, '0');
  return { rows: sums.rows, bytes: sums.bytes, digest };
}
