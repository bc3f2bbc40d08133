/** The blocks of the request log, and the records in them (docs/formats/request-log.md). */
import { Buffer } from 'node:buffer';
import { constants, crc32, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { Failure } from '#common/failure';

/**
 * Each stream has its own files and bound, so that a flood displaces only records of its own kind
 * (DESIGN.md).
 */
export const requestStreams = ['authenticated', 'busy', 'anonymous'] as const;
export type RequestStream = (typeof requestStreams)[number];

export type Deletion = readonly [
  effect: 'destroyed' | 'marker-added' | 'marker-removed',
  bucket: string,
  object: string,
  version: string,
];

/** The `api` of a record that is not a request, but a deletion by a lifecycle rule. */
export const byLifecycle = 'lifecycle';

/** What only some requests have. */
export interface RareFields {
  /** Without the query, which may hold a signature. */
  path?: string;
  reason?: string;
  /**
   * Present if access was refused. Empty if the refusal came before or after the decision on
   * access.
   */
  refusal?: { readonly caller?: string; readonly action?: string; readonly resource?: string };
  /** The temporary key of a session, whose `key` is the access key that requested the session. */
  session?: string;
  /** A temporary URL or a signed form of Swift admitted the request. */
  is_signed_link?: true;
  /** The response was not sent to its end. */
  is_aborted?: true;
  /** The action, bucket and name of further objects, as in a copy or a bulk deletion. */
  others?: readonly (readonly [action: string, bucket: string, object: string])[];
  /** The versions and delete markers that the request removed or added. */
  deletions?: readonly Deletion[];
}

/** Texts that do not apply are empty. */
export interface RequestRecord extends Readonly<RareFields> {
  /** When the request ended, in ISO 8601. */
  readonly time: string;
  readonly id: string;
  readonly api: string;
  readonly method: string;
  readonly action: string;
  readonly status: number;
  readonly user: string;
  readonly user_id: string;
  readonly project: string;
  readonly project_id: string;
  readonly key: string;
  readonly address: string;
  /** The account that has the bucket. */
  readonly account: string;
  readonly bucket: string;
  readonly object: string;
  readonly received_bytes: number;
  readonly sent_bytes: number;
  readonly total_ms: number;
  /** The time until the response began. */
  readonly response_ms: number;
  readonly client_ms: number;
  readonly queue_ms: number;
  readonly device_ms: number;
  readonly device: string;
}

export type CallerRow = readonly [user: string, userId: string, project: string, projectId: string];

export interface Batch {
  readonly firstMs: number;
  readonly lastMs: number;
  /** What the records' times count from. */
  readonly baseMs: number;
  readonly callers: readonly CallerRow[];
  /** `valuesPerRecord` for each record, one record after the other. */
  readonly values: readonly unknown[];
}

export interface Block {
  /** The block's offset in its file. */
  readonly start: number;
  readonly end: number;
  readonly count: number;
  /** The records that were lost between the previous block and this block. */
  readonly dropped: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly payload: Buffer;
}

export const valuesPerRecord = 21;

const magic = Buffer.from('PILEUSRQ');
const version = 1;
const headerBytes = 40;
/** The checksum covers what follows it. */
const checkedFrom = 16;
const fastest = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };

export function encodeBlock({ firstMs, lastMs, baseMs, callers, values }: Batch): Buffer {
  const payload = zstdCompressSync(JSON.stringify([baseMs, callers, values]), fastest);
  const block = Buffer.alloc(headerBytes + payload.length);
  magic.copy(block);
  block.writeUInt32BE(version, 8);
  block.writeUInt32BE(payload.length, 16);
  block.writeUInt32BE(values.length / valuesPerRecord, 20);
  block.writeUIntBE(firstMs, 28, 6);
  block.writeUIntBE(lastMs, 34, 6);
  payload.copy(block, headerBytes);
  return withDropped(block, 0);
}

/** Changes the block in place. */
export function withDropped(block: Buffer, dropped: number): Buffer {
  block.writeUInt32BE(Math.min(dropped, 2 ** 32 - 1), 24);
  block.writeUInt32BE(crc32(block.subarray(checkedFrom)), 12);
  return block;
}

export const countOf = (block: Buffer): number => block.readUInt32BE(20);

/**
 * The whole blocks in bytes that were read at `offset`. Damaged and unfinished blocks are skipped.
 */
export function blocksIn(bytes: Buffer, offset = 0): Block[] {
  const blocks: Block[] = [];
  let at = bytes.indexOf(magic);
  while (at >= 0 && at + headerBytes <= bytes.length) {
    const end = at + headerBytes + bytes.readUInt32BE(at + 16);
    const isWhole = crc32(bytes.subarray(at + checkedFrom, end)) === bytes.readUInt32BE(at + 12);
    if (isWhole) {
      checkVersion(bytes.readUInt32BE(at + 8));
      blocks.push({
        start: offset + at,
        end: offset + end,
        count: bytes.readUInt32BE(at + 20),
        dropped: bytes.readUInt32BE(at + 24),
        firstMs: bytes.readUIntBE(at + 28, 6),
        lastMs: bytes.readUIntBE(at + 34, 6),
        payload: bytes.subarray(at + headerBytes, end),
      });
    }
    at = bytes.indexOf(magic, isWhole ? end : at + 1);
  }
  return blocks;
}

function checkVersion(found: number): void {
  if (found === version) return;
  const message = `The request log has version ${found}, and this release reads version ${version}. Upgrade this machine, or delete log/requests in its data folder`;
  throw new Failure('conflict', 'request-log-format', message);
}

/** The block's JSON, in which a search can look for a text before it parses the records. */
export const textOf = ({ payload }: Block): Buffer => zstdDecompressSync(payload);

const nobody: CallerRow = ['', '', '', ''];

export function recordsIn(json: Buffer): RequestRecord[] {
  const [baseMs, callers, values]: [number, CallerRow[], unknown[]] = JSON.parse(json.toString());
  let at = 0;
  const text = () => String(values[at++]);
  const number = () => Number(values[at++]);
  const records: RequestRecord[] = [];
  while (at < values.length) {
    const [user, user_id, project, project_id] = callers[number()] ?? nobody;
    const record = {
      time: new Date(baseMs + number()).toISOString(),
      id: text(),
      api: text(),
      method: text(),
      action: text(),
      status: number(),
      user,
      user_id,
      project,
      project_id,
      key: text(),
      address: text(),
      account: text(),
      bucket: text(),
      object: text(),
      received_bytes: number(),
      sent_bytes: number(),
      total_ms: number() / 1000,
      response_ms: number() / 1000,
      client_ms: number() / 1000,
      queue_ms: number() / 1000,
      device_ms: number() / 1000,
      device: text(),
    };
    records.push(Object.assign(record, values[at++]));
  }
  return records;
}
