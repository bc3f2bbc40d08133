/** A `DeviceService` on another node. Each method sends a request frame and decodes the reply. */
import type { Gate } from '#common';
import { badMessage, type Decoder } from '../codec/decoder.ts';
import { readDeviceScanReply, writeDeviceScan } from '../codec/device-scan-messages.ts';
import type { Encoder } from '../codec/encoder.ts';
import { frameKind, writeEmpty } from '../codec/frames.ts';
import {
  readAggregate,
  readBlobInfo,
  readScanPage,
  readStatus,
  writeBlobKey,
  writeFence,
  writeKey,
  writeOpening,
  writeRowWrite,
  writeScan,
  writeVersionField,
} from '../codec/messages.ts';
import { readAttemptOutcome } from '../codec/owner-messages.ts';
import { payloadBytesMin } from '../codec/payload.ts';
import { acceptOutcome, prepareOutcome, readRowReply } from '../codec/replies.ts';
import type { Aggregate, BlobKey, Fence, Row, RowKey, RowWrite } from '../device-data.ts';
import type { DeviceScanReply, DeviceScanRequest } from '../device-scan.ts';
import {
  type AcceptOutcome,
  type BlobInfo,
  type BlobListRequest,
  type BlobWriteOptions,
  type BlobWriter,
  type DeviceService,
  type DeviceStatus,
  type NodeContact,
  type PrepareOutcome,
  type RowParts,
  type ScanPage,
  type ScanRequest,
  scanRowsMax,
} from '../device-service.ts';
import { lentBytesMin, lentView } from '../lent-view.ts';
import type { AttemptOutcome, RowAttempt, RowOwnerService } from '../row-owner.ts';
import type { WireSettings } from '../settings.ts';
import type { Version } from '../versions.ts';
import {
  batched,
  type Exchange,
  type ReplyMemory,
  type SendMode,
  type TakeReply,
} from './exchange.ts';
import { PartReader } from './part-reader.ts';
import { blobMessageBytesMax, RemoteBlobWriter } from './remote-blob-writer.ts';
import type { UploadWindow } from './upload-window.ts';

/** `blobs`: calls that carry or delete a blob. `rows`: calls for one row. `control`: all others. */
export type Channel = 'control' | 'rows' | 'blobs';

export interface DeviceConnection {
  /** Throws if there is no connection. */
  readonly exchange: (channel: Channel) => Exchange;
  readonly contact: NodeContact;
  readonly connections: () => number;
  readonly ownsRows: () => boolean;
  /** Limits the unacknowledged bytes of whole blobs, which leaves capacity for other requests. */
  readonly wholeBlobs: Gate;
  readonly uploads: UploadWindow;
}

interface Route extends SendMode {
  readonly channel: Channel;
}

const asControl: Route = { ...batched, channel: 'control' };
const asRow: Route = { ...batched, channel: 'rows' };
const asLargeRow: Route = { ...asRow, alone: true };
const asSmallBlob: Route = { ...batched, channel: 'blobs' };
const asLargeBlob: Route = { channel: 'blobs', alone: true, isBulk: true };
const asBlobRead: Route = { ...asLargeBlob, alone: false };

const rowRouteOf = ({ body }: RowWrite): Route =>
  body.length < payloadBytesMin ? asRow : asLargeRow;

export class RemoteDevice implements DeviceService, RowOwnerService {
  private readonly number: number;
  private readonly connection: DeviceConnection;
  private readonly settings: WireSettings;

  constructor(number: number, connection: DeviceConnection, settings: WireSettings) {
    this.number = number;
    this.connection = connection;
    this.settings = settings;
  }

  get uploadBytesPerMs(): number {
    return this.connection.uploads.bytesPerMs;
  }

  get connections(): number {
    return this.connection.connections();
  }

  get contact(): NodeContact {
    return this.connection.contact;
  }

  get rowOwner(): RowOwnerService | undefined {
    return this.connection.ownsRows() ? this : undefined;
  }

  writeRow(attempt: RowAttempt): Promise<AttemptOutcome> {
    return this.call(
      frameKind.written,
      readAttemptOutcome,
      (to) => writeRowWrite(to, frameKind.writeRow, attempt),
      rowRouteOf(attempt),
    );
  }

  readRow(key: RowKey, want: RowParts): Promise<Row | undefined> {
    return this.call(
      frameKind.row,
      (content, memory) => withLentBody(readRowReply(content).row, memory),
      (to) => {
        const start = to.begin(frameKind.readRow);
        writeKey(to, 1, key);
        to.bool(2, want.body);
        if (want.historySince !== undefined) writeVersionField(to, 3, want.historySince);
        to.end(start);
      },
      asRow,
    );
  }

  acceptRow(write: RowWrite): Promise<AcceptOutcome> {
    return this.call(
      frameKind.accepted,
      (content) => acceptOutcome(readRowReply(content)),
      (to) => writeRowWrite(to, frameKind.acceptRow, write),
      rowRouteOf(write),
    );
  }

  prepareRow(key: RowKey, ballot: Version): Promise<PrepareOutcome> {
    return this.call(
      frameKind.prepared,
      (content) => prepareOutcome(readRowReply(content)),
      (to) => {
        const start = to.begin(frameKind.prepareRow);
        writeKey(to, 1, key);
        writeVersionField(to, 2, ballot);
        to.end(start);
      },
      asRow,
    );
  }

  scanRows(request: ScanRequest): Promise<ScanPage> {
    return this.call(frameKind.scanned, readScanPage, (to) =>
      writeScan(to, frameKind.scanRows, request),
    );
  }

  aggregate(table: string, partition: string, hash: number, fence?: Fence): Promise<Aggregate> {
    return this.call(frameKind.aggregated, readAggregate, (to) => {
      const start = to.begin(frameKind.aggregate);
      to.string(1, table);
      to.string(2, partition);
      to.fixed32(3, hash);
      if (fence !== undefined) writeFence(to, 9, fence);
      to.end(start);
    });
  }

  async putBlob(key: BlobKey, chunks: readonly Buffer[], options: BlobWriteOptions): Promise<void> {
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    if (length > blobMessageBytesMax) return this.putParts(key, chunks, options, length);
    const write = (to: Encoder) => {
      const start = to.begin(frameKind.putBlob);
      writeOpening(to, 1, { key, options });
      to.chunks(2, chunks, length);
      to.end(start);
    };
    if (length < payloadBytesMin) return await this.changeBlob(write);
    return this.connection.wholeBlobs.within(() => this.changeBlob(write, asLargeBlob), length);
  }

  async openBlob(key: BlobKey, options: BlobWriteOptions): Promise<BlobWriter> {
    const writer = this.newWriter();
    await writer.open({ key, options });
    return writer;
  }

  async readBlob(key: BlobKey, offset: number, length: number): Promise<Buffer> {
    const parts = new PartReader(length);
    return this.answered(
      (kind, content, memory) => {
        if (kind !== frameKind.blobPart) throw badMessage('an unexpected reply');
        return parts.take(content, memory);
      },
      () => parts.whole(),
      (to) => {
        const start = to.begin(frameKind.readBlob);
        writeBlobKey(to, 1, key);
        to.uint(2, offset);
        to.uint(3, length);
        to.end(start);
      },
    );
  }

  statBlob(key: BlobKey): Promise<BlobInfo | undefined> {
    return this.call(
      frameKind.blobStat,
      (content) => readInfos(content, 1)[0],
      (to) => writeBlobKey(to, frameKind.statBlob, key),
    );
  }

  deleteBlob(key: BlobKey): Promise<void> {
    return this.changeBlob((to) => writeBlobKey(to, frameKind.deleteBlob, key));
  }

  listBlobs(request: BlobListRequest): Promise<readonly BlobInfo[]> {
    return this.call(
      frameKind.blobList,
      (content) => readInfos(content, Math.max(request.limit, scanRowsMax)),
      (to) => {
        const start = to.begin(frameKind.listBlobs);
        if (request.after !== undefined) writeBlobKey(to, 1, request.after);
        to.uint(2, request.limit);
        if (request.until !== undefined) to.element(3, request.until);
        to.end(start);
      },
    );
  }

  raiseFence(fence: Fence): Promise<number> {
    return this.call(
      frameKind.fenceRaised,
      (content) => {
        let epoch = 0;
        for (let field = content.field(); field !== 0; field = content.field()) {
          if (field === 1) epoch = content.uint();
          else content.skip();
        }
        return epoch;
      },
      (to) => writeFence(to, frameKind.raiseFence, fence),
    );
  }

  status(): Promise<DeviceStatus> {
    return this.call(frameKind.status, readStatus, (to) => writeEmpty(to, frameKind.statusRequest));
  }

  survey(request: DeviceScanRequest): Promise<DeviceScanReply> {
    return this.call(frameKind.surveyed, readDeviceScanReply, (to) =>
      writeDeviceScan(to, frameKind.survey, request),
    );
  }

  /** Pipelines the open with the appends, and then commits. Any failure aborts the blob. */
  private async putParts(
    key: BlobKey,
    chunks: readonly Buffer[],
    options: BlobWriteOptions,
    length: number,
  ): Promise<void> {
    const writer = this.newWriter();
    try {
      const opened = writer.open({ key, options: { lengthHint: length, ...options } });
      await Promise.all([opened, writer.append(chunks)]);
      await writer.commit();
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  private newWriter(): RemoteBlobWriter {
    const { roundTripMs = 0 } = this.connection.contact;
    const { uploads } = this.connection;
    const exchange = this.connection.exchange('blobs');
    return new RemoteBlobWriter(
      { exchange, device: this.number, roundTripMs, uploads },
      this.settings,
    );
  }

  private changeBlob(write: (to: Encoder) => void, route = asSmallBlob): Promise<void> {
    return this.call(frameKind.done, nothing, write, route);
  }

  private call<T>(
    expected: number,
    read: (content: Decoder, memory: ReplyMemory) => T,
    write: (to: Encoder) => void,
    route = asControl,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const take: TakeReply = (kind, content, memory) => {
        if (kind !== expected) throw badMessage('an unexpected reply');
        resolve(read(content, memory));
        return true;
      };
      this.connection.exchange(route.channel).request(this.number, write, take, reject, route);
    });
  }

  private answered<T>(take: TakeReply, result: () => T, write: (to: Encoder) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const takePart: TakeReply = (kind, content, memory) => {
        if (!take(kind, content, memory)) return false;
        resolve(result());
        return true;
      };
      this.connection.exchange('blobs').request(this.number, write, takePart, reject, asBlobRead);
    });
  }
}

/** The metadata is copied, because it outlives the loan of the message's memory. */
function withLentBody(row: Row | undefined, { buffers }: ReplyMemory): Row | undefined {
  if (row?.body === undefined || row.body.length < lentBytesMin) return row;
  return { ...row, meta: Buffer.from(row.meta), body: lentView(row.body, buffers) };
}

function nothing(): void {}

function readInfos(content: Decoder, countMax: number): BlobInfo[] {
  const infos: BlobInfo[] = [];
  for (let field = content.field(); field !== 0; field = content.field()) {
    if (field !== 1) content.skip();
    else if (infos.length >= countMax) throw badMessage('too many blobs');
    else infos.push(readBlobInfo(content.message()));
  }
  return infos;
}
