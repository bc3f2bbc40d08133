/** Decodes a request frame, calls the device, and encodes the reply. */
import { Failure, giveBack, isFailure } from '#common';
import { badMessage, type Decoder } from '../codec/decoder.ts';
import { readDeviceScan, writeDeviceScanReply } from '../codec/device-scan-messages.ts';
import type { Encoder } from '../codec/encoder.ts';
import { type Frame, frameKind, writeEmpty } from '../codec/frames.ts';
import {
  type BlobOpening,
  readBlobKey,
  readFence,
  readOpening,
  readRowWrite,
  readScan,
  writeAggregate,
  writeBlobInfo,
  writeScanPage,
  writeStatus,
} from '../codec/messages.ts';
import { writeAttemptOutcome } from '../codec/owner-messages.ts';
import { readPrepare, readReadRow, writeRowReply } from '../codec/replies.ts';
import type { BlobKey, Row } from '../device-data.ts';
import type {
  BlobInfo,
  BlobListRequest,
  DeviceService,
  RowParts,
  ScanPage,
} from '../device-service.ts';
import type { RowOwnerService } from '../row-owner.ts';
import type { OpenWriters } from './open-writers.ts';

type Write = (to: Encoder) => void;

/** A frame, a frame with a lent row body, or blob data that is sent in parts. */
export type Reply =
  Write | { readonly write: Write; readonly body: Buffer } | { readonly data: Buffer };

export interface DeviceRequest {
  readonly frame: Frame;
  readonly device: DeviceService | undefined;
  readonly rowOwner: RowOwnerService | undefined;
  readonly writers: OpenWriters;
}

/** Throws synchronously if the request is malformed. Resolves when the device has replied. */
export function answer({ frame, device, rowOwner, writers }: DeviceRequest): Promise<Reply> {
  const handle = handlers[frame.kind];
  if (handle === undefined) throw badMessage('an unknown request');
  if (device === undefined) return Promise.reject(noDevice(frame.device));
  return handle({ device, rowOwner, writers, id: frame.id, content: frame.content });
}

interface Request extends Pick<DeviceRequest, 'rowOwner' | 'writers'> {
  readonly device: DeviceService;
  readonly id: number;
  readonly content: Decoder;
}

type Handler = (request: Request) => Promise<Reply>;

const done: Reply = (to) => writeEmpty(to, frameKind.done);

// Each decodes before any await, so that a malformed request ends the whole connection.
const handlers: Readonly<Record<number, Handler>> = {
  [frameKind.readRow]: ({ device, content }) => {
    const read = readReadRow(content);
    return device.readRow(read.key, wantOf(read)).then((row) => rowReply(frameKind.row, row));
  },
  [frameKind.acceptRow]: ({ device, content }) => {
    const write = readRowWrite(content);
    return stored(write.body, device.acceptRow(write), (reply) => (to) => {
      if (reply.outcome === 'ok') writeRowReply(to, frameKind.accepted, reply.previous, reply);
      else writeRowReply(to, frameKind.accepted, undefined, { supersededBy: reply.by });
    });
  },
  [frameKind.writeRow]: ({ rowOwner, content }) => {
    if (rowOwner === undefined) throw badMessage('a write for a node that owns no rows');
    const attempt = readRowWrite(content);
    const writing = rowOwner.writeRow(attempt);
    return stored(attempt.body, writing, (reply) => (to) => writeAttemptOutcome(to, reply));
  },
  [frameKind.prepareRow]: ({ device, content }) => {
    const { key, ballot } = readPrepare(content);
    return device.prepareRow(key, ballot).then((reply): Reply => {
      if (reply.outcome === 'promised') return rowReply(frameKind.prepared, reply.row);
      return (to) => writeRowReply(to, frameKind.prepared, undefined, { supersededBy: reply.by });
    });
  },
  [frameKind.scanRows]: ({ device, content }) =>
    device
      .scanRows(readScan(content))
      .then((page) => (to) => writeScanPage(to, frameKind.scanned, fitting(page))),
  [frameKind.aggregate]: ({ device, content }) => {
    const { table, partition, hash, fence } = readScan(content);
    return device
      .aggregate(table, partition, hash, fence)
      .then((aggregate) => (to) => writeAggregate(to, frameKind.aggregated, aggregate));
  },
  [frameKind.putBlob]: ({ device, content }) => {
    const { opening, data } = readPut(content);
    return stored(data, device.putBlob(opening.key, [data], opening.options), () => done);
  },
  [frameKind.openBlob]: ({ device, content, id, writers }) =>
    writers.open(id, device, readOpening(content)).then(() => done),
  [frameKind.appendBlob]: ({ content, writers }) => {
    const { writer, data } = readAppend(content);
    return chained(() => writers.append(writer, data));
  },
  [frameKind.commitBlob]: ({ content, writers }) => {
    const { writer } = readAppend(content);
    return chained(() => writers.commit(writer));
  },
  [frameKind.abortBlob]: ({ content, writers }) => {
    const { writer } = readAppend(content);
    return chained(() => writers.abort(writer));
  },
  [frameKind.readBlob]: ({ device, content }) => {
    const { key, offset, length } = readRead(content);
    return device.readBlob(key, offset, length).then((data) => ({ data }));
  },
  [frameKind.statBlob]: ({ device, content }) =>
    device
      .statBlob(readBlobKey(content))
      .then((info) => (to) => writeInfos(to, frameKind.blobStat, info === undefined ? [] : [info])),
  [frameKind.deleteBlob]: ({ device, content }) =>
    device.deleteBlob(readBlobKey(content)).then(() => done),
  [frameKind.listBlobs]: ({ device, content }) =>
    device
      .listBlobs(readList(content))
      .then((infos) => (to) => writeInfos(to, frameKind.blobList, infos)),
  [frameKind.raiseFence]: ({ device, content }) =>
    device.raiseFence(readFence(content)).then((epoch) => (to) => {
      const start = to.begin(frameKind.fenceRaised);
      to.uint(1, epoch);
      to.end(start);
    }),
  [frameKind.statusRequest]: ({ device }) =>
    device.status().then((status) => (to) => writeStatus(to, frameKind.status, status)),
  [frameKind.survey]: ({ device, content }) =>
    device
      .survey(readDeviceScan(content))
      .then((reply) => (to) => writeDeviceScanReply(to, frameKind.surveyed, reply)),
};

const wantOf = ({ body, historySince }: RowParts): RowParts =>
  historySince === undefined ? { body } : { body, historySince };

function rowReply(kind: number, row: Row | undefined): Reply {
  const write: Write = (to) => writeRowReply(to, kind, row);
  return row?.body === undefined ? write : { write, body: row.body };
}

/** Returns a lent payload to its pool after the reply. An unreachable device may still read it. */
function stored<T>(
  payload: Buffer,
  storing: Promise<T>,
  replyTo: (outcome: T) => Reply,
): Promise<Reply> {
  return storing.then(
    (outcome) => {
      giveBack(payload);
      return replyTo(outcome);
    },
    (error: unknown) => {
      if (isFailure(error) && error.kind !== 'unreachable') giveBack(payload);
      throw error;
    },
  );
}

/** An unknown writer fails only the request, not the connection. */
async function chained(run: () => Promise<void>): Promise<Reply> {
  await run();
  return done;
}

// Rows with large metadata could exceed a message, so the page is truncated and sets `more`.
const pageBytesMax = 4 * 1024 * 1024;

function fitting(page: ScanPage): ScanPage {
  let bytes = 0;
  for (let at = 0; at < page.rows.length; at++) {
    const row = page.rows[at];
    bytes += (row?.meta.length ?? 0) + (row?.sort.length ?? 0) * 3 + 64;
    if (bytes > pageBytesMax && at > 0)
      return { ...page, rows: page.rows.slice(0, at), more: true };
  }
  return page;
}

function readPut(from: Decoder): { readonly opening: BlobOpening; readonly data: Buffer } {
  let opening: BlobOpening | undefined;
  let data: Buffer = Buffer.alloc(0);
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) opening = readOpening(from.message());
    else if (field === 2) data = from.bytes();
    else from.skip();
  }
  if (opening === undefined) throw badMessage('a blob without key');
  return { opening, data };
}

function readAppend(from: Decoder): { readonly writer: number; readonly data: Buffer } {
  let writer = 0;
  let data: Buffer = Buffer.alloc(0);
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) writer = from.uint32();
    else if (field === 2) data = from.bytes();
    else from.skip();
  }
  return { writer, data };
}

function readRead(from: Decoder) {
  let key: BlobKey | undefined;
  let offset = 0;
  let length = 0;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) key = readBlobKey(from.message());
    else if (field === 2) offset = from.uint();
    else if (field === 3) length = from.uint32();
    else from.skip();
  }
  if (key === undefined) throw badMessage('a read without key');
  return { key, offset, length };
}

function readList(from: Decoder): BlobListRequest {
  let after: BlobKey | undefined;
  let until: number | undefined;
  let limit = 0;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) after = readBlobKey(from.message());
    else if (field === 2) limit = from.uint32();
    else if (field === 3) until = from.uint();
    else from.skip();
  }
  return {
    limit,
    ...(after === undefined ? {} : { after }),
    ...(until === undefined ? {} : { until }),
  };
}

function writeInfos(to: Encoder, kind: number, infos: readonly BlobInfo[]): void {
  const start = to.begin(kind);
  for (const info of infos) writeBlobInfo(to, 1, info);
  to.end(start);
}

function noDevice(device: number): Failure {
  const message = 'The node does not serve this device. Check `pileus node list`';
  return new Failure('unreachable', 'device-unknown', message, { facts: { device } });
}
