/** The codec of rows, blobs and device status. Field numbers are those of `proto/device.proto`. */

import { Failure } from '#common';
import type {
  AcceptedVersion,
  Aggregate,
  BlobKey,
  Fence,
  Row,
  RowHistory,
  RowKey,
} from '../device-data.ts';
import {
  type BlobInfo,
  type BlobWriteOptions,
  blobIdPattern,
  type DeviceState,
  type DeviceStatus,
  type ScanPage,
  type ScanRequest,
  scanRowsMax,
} from '../device-service.ts';
import type { RowAttempt } from '../row-owner.ts';
import type { SparseScan } from '../sparse-scan.ts';
import { inEpoch, noVersion, type Version } from '../versions.ts';
import { badMessage, type Decoder } from './decoder.ts';
import { readDisk, writeDisk } from './disk-messages.ts';
import type { Encoder } from './encoder.ts';

const empty: Buffer = Buffer.alloc(0);

export function writeKey(to: Encoder, field: number, key: RowKey): void {
  const start = to.begin(field);
  to.string(1, key.table);
  to.string(2, key.partition);
  to.string(3, key.sort);
  to.fixed32(4, key.hash);
  if (key.fence !== undefined) writeFence(to, 5, key.fence);
  to.end(start);
}

export function readKey(from: Decoder): RowKey {
  let table = '';
  let partition = '';
  let sort = '';
  let hash = 0;
  let fence: Fence | undefined;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) table = from.string();
    else if (field === 2) partition = from.string();
    else if (field === 3) sort = from.string();
    else if (field === 4) hash = from.fixed32();
    else if (field === 5) fence = readFence(from.message());
    else from.skip();
  }
  return fence === undefined
    ? { table, partition, sort, hash }
    : { table, partition, sort, hash, fence };
}

export function writeVersionField(to: Encoder, field: number, version: Version): void {
  const start = to.begin(field);
  to.fixed64(1, version.timeUs);
  to.fixed32(2, version.coordinator);
  if (version.epoch !== undefined) to.uint(3, version.epoch);
  to.end(start);
}

export function readVersionField(from: Decoder): Version {
  let timeUs = 0;
  let coordinator = 0;
  let epoch = 0;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) timeUs = from.fixed64();
    else if (field === 2) coordinator = from.fixed32();
    else if (field === 3) epoch = from.uint32();
    else from.skip();
  }
  return inEpoch({ timeUs, coordinator }, epoch);
}

export function writeRow(to: Encoder, field: number, row: Row): void {
  const start = to.begin(field);
  to.string(1, row.sort);
  writeVersionField(to, 2, row.version);
  to.bool(3, row.deleted);
  if (row.meta.length > 0) to.bytes(4, row.meta);
  to.uint(5, row.bytes);
  to.uint(6, row.bodyLength);
  if (row.history !== undefined) writeHistory(to, 8, row.history);
  if (row.body !== undefined) to.bytes(7, row.body);
  to.end(start);
}

function writeHistory(to: Encoder, field: number, history: RowHistory): void {
  const start = to.begin(field);
  for (const { version, source } of history.accepted) {
    const entry = to.begin(1);
    writeVersionField(to, 1, version);
    if (source !== undefined) writeVersionField(to, 2, source);
    to.end(entry);
  }
  to.bool(2, history.isComplete);
  to.end(start);
}

function readHistory(from: Decoder): RowHistory {
  const accepted: AcceptedVersion[] = [];
  let isComplete = false;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) {
      if (accepted.length >= scanRowsMax) throw badMessage('too many versions');
      accepted.push(readAccepted(from.message()));
    } else if (field === 2) isComplete = from.bool();
    else from.skip();
  }
  return { accepted, isComplete };
}

function readAccepted(from: Decoder): AcceptedVersion {
  let version = noVersion;
  let source: Version | undefined;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) version = readVersionField(from.message());
    else if (field === 2) source = readVersionField(from.message());
    else from.skip();
  }
  return source === undefined ? { version } : { version, source };
}

export function readRow(from: Decoder): Row {
  let sort = '';
  let version = noVersion;
  let deleted = false;
  let meta = empty;
  let bytes = 0;
  let bodyLength = 0;
  let body: Buffer | undefined;
  let history: RowHistory | undefined;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) sort = from.string();
    else if (field === 2) version = readVersionField(from.message());
    else if (field === 3) deleted = from.bool();
    else if (field === 4) meta = from.bytes();
    else if (field === 5) bytes = from.uint();
    else if (field === 6) bodyLength = from.uint32();
    else if (field === 7) body = from.bytes();
    else if (field === 8) history = readHistory(from.message());
    else from.skip();
  }
  const row = { sort, version, deleted, meta, bytes, bodyLength };
  const whole = body === undefined ? row : { ...row, body };
  return history === undefined ? whole : { ...whole, history };
}

export function writeRowWrite(to: Encoder, field: number, write: RowAttempt): void {
  const start = to.begin(field);
  writeKey(to, 1, write.key);
  writeVersionField(to, 2, write.version);
  to.bool(3, write.deleted);
  if (write.meta.length > 0) to.bytes(4, write.meta);
  to.uint(5, write.bytes);
  // These precede the body, which is received without a copy only if it comes last.
  if (write.source !== undefined) writeVersionField(to, 10, write.source);
  if (write.expected !== undefined) writeVersionField(to, 11, write.expected);
  to.bool(12, write.hasLost === true);
  if (write.body.length > 0) to.bytes(6, write.body);
  to.bool(7, write.copied === true);
  to.bool(8, write.frees === true);
  if (write.heldSinceUs !== undefined) to.uint(9, write.heldSinceUs);
  to.end(start);
}

export function readRowWrite(from: Decoder): RowAttempt {
  let key: RowKey | undefined;
  let version = noVersion;
  let deleted = false;
  let meta = empty;
  let bytes = 0;
  let body = empty;
  const rest: { -readonly [Name in keyof RowAttempt]?: RowAttempt[Name] } = {};
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readKey(from.message());
    else if (field === 2) version = readVersionField(from.message());
    else if (field === 3) deleted = from.bool();
    else if (field === 4) meta = from.bytes();
    else if (field === 5) bytes = from.uint();
    else if (field === 6) body = from.bytes();
    else if (field === 7) rest.copied = from.bool();
    else if (field === 8) rest.frees = from.bool();
    else if (field === 9) {
      const heldSinceUs = from.uint();
      if (heldSinceUs !== 0) rest.heldSinceUs = heldSinceUs;
    } else if (field === 10) rest.source = readVersionField(from.message());
    else if (field === 11) rest.expected = readVersionField(from.message());
    else if (field === 12) rest.hasLost = from.bool();
    else from.skip();
  }
  if (key === undefined) throw badMessage('a row without key');
  return Object.assign(rest, { key, version, deleted, meta, bytes, body });
}

export function writeScan(to: Encoder, field: number, scan: ScanRequest): void {
  const start = to.begin(field);
  to.string(1, scan.table);
  to.string(2, scan.partition);
  to.fixed32(3, scan.hash);
  if (scan.from !== undefined) to.string(4, scan.from);
  to.bool(5, scan.inclusive === true);
  if (scan.until !== undefined) to.string(6, scan.until);
  to.bool(7, scan.reverse === true);
  to.uint(8, scan.limit);
  if (scan.fence !== undefined) writeFence(to, 9, scan.fence);
  if (scan.sparse !== undefined) writeSparseScan(to, 10, scan.sparse);
  to.end(start);
}

function writeSparseScan(to: Encoder, field: number, sparse: SparseScan): void {
  const start = to.begin(field);
  to.string(1, sparse.prefix);
  to.string(2, sparse.delimiter);
  to.uint(3, sparse.tombstonesMax);
  to.end(start);
}

function readSparseScan(from: Decoder): SparseScan {
  const sparse = { prefix: '', delimiter: '', tombstonesMax: 0 };
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) sparse.prefix = from.string();
    else if (field === 2) sparse.delimiter = from.string();
    else if (field === 3) sparse.tombstonesMax = from.uint32();
    else from.skip();
  }
  return sparse;
}

export function readScan(from: Decoder): ScanRequest {
  let table = '';
  let partition = '';
  let hash = 0;
  let start: string | undefined;
  let inclusive = false;
  let until: string | undefined;
  let reverse = false;
  let sparse: SparseScan | undefined;
  let limit = 0;
  let fence: Fence | undefined;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) table = from.string();
    else if (field === 2) partition = from.string();
    else if (field === 3) hash = from.fixed32();
    else if (field === 4) start = from.string();
    else if (field === 5) inclusive = from.bool();
    else if (field === 6) until = from.string();
    else if (field === 7) reverse = from.bool();
    else if (field === 8) limit = from.uint32();
    else if (field === 9) fence = readFence(from.message());
    else if (field === 10) sparse = readSparseScan(from.message());
    else from.skip();
  }
  return {
    table,
    partition,
    hash,
    inclusive,
    reverse,
    limit,
    ...(start === undefined ? {} : { from: start }),
    ...(until === undefined ? {} : { until }),
    ...(sparse === undefined ? {} : { sparse }),
    ...(fence === undefined ? {} : { fence }),
  };
}

export function writeScanPage(to: Encoder, field: number, page: ScanPage): void {
  const start = to.begin(field);
  for (const row of page.rows) writeRow(to, 1, row);
  to.bool(2, page.more);
  writeAggregate(to, 3, page.aggregate);
  if (page.omitted !== undefined) writeAggregate(to, 4, page.omitted);
  to.end(start);
}

export function readScanPage(from: Decoder): ScanPage {
  const rows: Row[] = [];
  let more = false;
  let omitted: Aggregate | undefined;
  let aggregate: Aggregate = { rows: 0, bytes: 0, digest: '' };
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) {
      if (rows.length >= scanRowsMax) throw badMessage('too many rows');
      rows.push(readRow(from.message()));
    } else if (field === 2) more = from.bool();
    else if (field === 3) aggregate = readAggregate(from.message());
    else if (field === 4) omitted = readAggregate(from.message());
    else from.skip();
  }
  return { rows, more, aggregate, ...(omitted === undefined ? {} : { omitted }) };
}

export function writeAggregate(to: Encoder, field: number, aggregate: Aggregate): void {
  const start = to.begin(field);
  to.uint(1, aggregate.rows);
  to.uint(2, aggregate.bytes);
  to.string(3, aggregate.digest);
  to.end(start);
}

export function readAggregate(from: Decoder): Aggregate {
  let rows = 0;
  let bytes = 0;
  let digest = '';
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) rows = from.uint();
    else if (field === 2) bytes = from.uint();
    else if (field === 3) digest = from.string();
    else from.skip();
  }
  return { rows, bytes, digest };
}

export function writeBlobKey(to: Encoder, field: number, key: BlobKey): void {
  const start = to.begin(field);
  if (!blobIdPattern.test(key.id))
    throw new Failure('invalid', 'bad-request', 'A blob ID must be 32 or 40 lower-case hex digits');
  to.bytes(1, Buffer.from(key.id, 'hex'));
  to.fixed32(2, key.hash);
  to.end(start);
}

export function readBlobKey(from: Decoder): BlobKey {
  let id = empty;
  let hash = 0;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) id = from.bytes();
    else if (field === 2) hash = from.fixed32();
    else from.skip();
  }
  if (id.length !== 16 && id.length !== 20) throw badMessage('blob id');
  return { id: id.toString('hex'), hash };
}

export function writeFence(to: Encoder, field: number, fence: Fence): void {
  const start = to.begin(field);
  to.string(1, fence.scope);
  to.uint(2, fence.epoch);
  to.end(start);
}

export function readFence(from: Decoder): Fence {
  let scope = '';
  let epoch = 0;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) scope = from.string();
    else if (field === 2) epoch = from.uint();
    else from.skip();
  }
  return { scope, epoch };
}

export interface BlobOpening {
  readonly key: BlobKey;
  readonly options: BlobWriteOptions;
}

export function writeOpening(to: Encoder, field: number, opening: BlobOpening): void {
  const { fence, lengthHint, frees, isJournal } = opening.options;
  const start = to.begin(field);
  writeBlobKey(to, 1, opening.key);
  if (fence !== undefined) writeFence(to, 2, fence);
  if (lengthHint !== undefined) to.uint(3, lengthHint);
  to.bool(4, frees === true);
  to.bool(5, isJournal === true);
  to.end(start);
}

export function readOpening(from: Decoder): BlobOpening {
  let key: BlobKey | undefined;
  let fence: Fence | undefined;
  let lengthHint: number | undefined;
  let [frees, isJournal] = [false, false];
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readBlobKey(from.message());
    else if (field === 2) fence = readFence(from.message());
    else if (field === 3) lengthHint = from.uint();
    else if (field === 4) frees = from.bool();
    else if (field === 5) isJournal = from.bool();
    else from.skip();
  }
  if (key === undefined) throw badMessage('a blob without key');
  const options = {
    ...(fence === undefined ? {} : { fence }),
    ...(lengthHint === undefined ? {} : { lengthHint }),
    ...(frees ? { frees } : {}),
    ...(isJournal ? { isJournal } : {}),
  };
  return { key, options };
}

export function writeBlobInfo(to: Encoder, field: number, info: BlobInfo): void {
  const start = to.begin(field);
  writeBlobKey(to, 1, info);
  to.uint(2, info.length);
  to.uint(3, info.position ?? 0);
  to.end(start);
}

export function readBlobInfo(from: Decoder): BlobInfo {
  let key: BlobKey | undefined;
  let length = 0;
  let position = 0;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readBlobKey(from.message());
    else if (field === 2) length = from.uint();
    else if (field === 3) position = from.uint();
    else from.skip();
  }
  if (key === undefined) throw badMessage('a blob without key');
  return position === 0 ? { ...key, length } : { ...key, length, position };
}

const states: readonly DeviceState[] = ['ok', 'full', 'read-only', 'failed', 'closed'];

export function writeStatus(to: Encoder, field: number, status: DeviceStatus): void {
  const start = to.begin(field);
  to.string(1, status.state);
  statusNumbers.forEach((name, index) => {
    to.uint(index + 2, status[name]);
  });
  to.bool(9, status.refilling === true);
  if (status.notice !== undefined) to.string(10, status.notice);
  to.uint(11, status.healed ?? 0);
  if (status.disk !== undefined) writeDisk(to, 12, status.disk);
  to.bool(13, status.rolledBack === true);
  to.uint(14, status.indexBytes ?? 0);
  to.uint(15, status.ballastBytes ?? 0);
  to.uint(16, status.changeMark ?? 0);
  to.bool(17, status.lacksFragments === true);
  to.end(start);
}

const statusNumbers = [
  'totalBytes',
  'freeBytes',
  'usedBytes',
  'deadBytes',
  'rows',
  'blobs',
  'quarantined',
] as const;

export function readStatus(from: Decoder): DeviceStatus {
  let state: DeviceState | undefined;
  const numbers = [0, 0, 0, 0, 0, 0, 0];
  let refilling = false;
  let rolledBack = false;
  let lacksFragments = false;
  let notice: string | undefined;
  let [healed, indexBytes, ballastBytes, changeMark] = [0, 0, 0, 0];
  let disk: DeviceStatus['disk'];
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) {
      const text = from.string();
      state = states.find((known) => known === text);
    } else if (field === 9) refilling = from.bool();
    else if (field === 10) notice = from.string();
    else if (field === 11) healed = from.uint();
    else if (field === 12) disk = readDisk(from.message());
    else if (field === 13) rolledBack = from.bool();
    else if (field === 14) indexBytes = from.uint();
    else if (field === 15) ballastBytes = from.uint();
    else if (field === 16) changeMark = from.uint();
    else if (field === 17) lacksFragments = from.bool();
    else if (field - 2 < numbers.length) numbers[field - 2] = from.uint();
    else from.skip();
  }
  if (state === undefined) throw badMessage('device state');
  const [totalBytes = 0, freeBytes = 0, usedBytes = 0, deadBytes = 0, rows = 0] = numbers;
  const [, , , , , blobs = 0, quarantined = 0] = numbers;
  const status = { state, totalBytes, freeBytes, usedBytes, deadBytes, rows, blobs, quarantined };
  return {
    ...status,
    ...(refilling ? { refilling } : {}),
    ...(rolledBack ? { rolledBack } : {}),
    ...(lacksFragments ? { lacksFragments } : {}),
    ...(notice === undefined ? {} : { notice }),
    ...(healed === 0 ? {} : { healed }),
    ...(indexBytes === 0 ? {} : { indexBytes }),
    ...(ballastBytes === 0 ? {} : { ballastBytes }),
    ...(changeMark === 0 ? {} : { changeMark }),
    ...(disk === undefined ? {} : { disk }),
  };
}
