/** One SCSI command on the wire: the transfer of its data, and its status. */
import { ByteQueue, lengthOf } from '#common/nbd/byte-queue';
import type { Connection } from './connection.ts';
import {
  field,
  finalFlag,
  flagsOf,
  newHeader,
  opcode,
  type Pdu,
  reservedTag,
  taskTagOf,
  transferTagOf,
} from './pdu.ts';
import { CheckCondition, type ScsiError, sense } from './scsi/sense.ts';
import type { Limits } from './text-keys.ts';

const [readFlag, writeFlag] = [0x40, 0x20];
const [overflowFlag, underflowFlag, statusFlag] = [0x04, 0x02, 0x01];
const orderedAttribute = 2;

export interface TaskParts {
  readonly connection: Connection;
  readonly limits: Limits;
  readonly onEnd: (task: Task) => void;
}

/** The data that an R2T has asked for. */
interface Burst extends PromiseWithResolvers<void> {
  readonly end: number;
  /** The data is copied here, since short PDUs would each keep a whole chunk of input alive. */
  readonly data: Buffer;
  offset: number;
  dataSn: number;
}

export class Task {
  readonly tag: number;
  readonly request: Pdu;
  /** The task has its status, or was aborted. */
  isEnded = false;
  /** Set once the task has started. From then on the task cannot be withdrawn from the volume. */
  running: Promise<unknown> | undefined;
  private readonly connection: Connection;
  private readonly limits: Limits;
  private readonly onEnd: (task: Task) => void;
  private readonly received: ByteQueue;
  private burst: Burst | undefined;
  /** The number of R2T and Data-In PDUs that were sent. */
  private transfers = 0;

  constructor(request: Pdu, parts: TaskParts) {
    this.tag = taskTagOf(request);
    this.request = request;
    this.connection = parts.connection;
    this.limits = parts.limits;
    this.onEnd = parts.onEnd;
    this.received = new ByteQueue(request.data);
  }

  get isOrdered(): boolean {
    return (flagsOf(this.request) & 7) === orderedAttribute;
  }

  /** What the initiator is prepared to send. */
  get offeredBytes(): number {
    return this.expectedWith(writeFlag);
  }

  /** Whether `bytes` of data have arrived with the command. */
  has(bytes: number): boolean {
    return this.received.length >= bytes;
  }

  /** Asks for the data up to `bytes`, one burst at a time. Returns early if the task ends. */
  async solicit(bytes: number): Promise<void> {
    const { received } = this;
    while (!this.has(bytes) && !this.isEnded) {
      const end = Math.min(bytes, received.length + this.limits.burstBytes);
      const header = newHeader(opcode.readyToTransfer, this.tag);
      this.request.header.copy(header, field.lun, field.lun, field.taskTag);
      header.writeUInt32BE(this.transfers, field.transferTag);
      header.writeUInt32BE(this.transfers++, field.dataSn);
      header.writeUInt32BE(received.length, field.bufferOffset);
      header.writeUInt32BE(end - received.length, field.count);
      const data = Buffer.allocUnsafe(end - received.length);
      this.burst = { ...Promise.withResolvers(), end, data, offset: received.length, dataSn: 0 };
      const { promise } = this.burst;
      this.connection.send(header);
      await promise;
    }
  }

  receive(dataOut: Pdu): void {
    const { burst, received } = this;
    const { header, data } = dataOut;
    const isNext =
      burst !== undefined &&
      transferTagOf(dataOut) === this.transfers - 1 &&
      header.readUInt32BE(field.dataSn) === burst.dataSn++ &&
      header.readUInt32BE(field.bufferOffset) === burst.offset &&
      burst.offset + lengthOf(data) <= burst.end;
    if (!isNext) {
      this.refuse(new CheckCondition(sense.dataPhaseError));
      return;
    }
    for (const piece of data)
      burst.offset += piece.copy(burst.data, burst.offset - received.length);
    if (burst.offset < burst.end) return;
    received.push(burst.data);
    this.burst = undefined;
    burst.resolve();
  }

  takeData(bytes: number): Buffer[] {
    return this.received.takePieces(bytes);
  }

  /** Reports GOOD for a command that has no data to return, and needed `outBytes`. */
  succeed(outBytes: number): void {
    const header = newHeader(opcode.response, this.tag);
    this.noteResidual(header, outBytes, outBytes > 0 ? writeFlag : readFlag | writeFlag);
    this.finish(header, []);
  }

  /** Returns the data, with GOOD in its last PDU. */
  async succeedWith(data: readonly Buffer[]): Promise<void> {
    const { connection, limits } = this;
    const unsent = new ByteQueue(data);
    const neededBytes = unsent.length;
    const end = Math.min(neededBytes, this.expectedWith(readFlag));
    for (let offset = 0; offset < end;) {
      while (connection.congestion !== undefined) await connection.congestion;
      if (this.isEnded) return;
      const burstEnd = Math.min(end, offset - (offset % limits.burstBytes) + limits.burstBytes);
      const bytes = Math.min(limits.segmentBytes, burstEnd - offset);
      const header = newHeader(opcode.dataIn, this.tag, offset + bytes < burstEnd ? 0 : finalFlag);
      header.writeUInt32BE(reservedTag, field.transferTag);
      header.writeUInt32BE(this.transfers++, field.dataSn);
      header.writeUInt32BE(offset, field.bufferOffset);
      offset += bytes;
      if (offset < end) connection.send(header, unsent.takePieces(bytes));
      else {
        header[1] = finalFlag | statusFlag;
        this.noteResidual(header, neededBytes, readFlag);
        return this.finish(header, unsent.takePieces(bytes));
      }
    }
    const header = newHeader(opcode.response, this.tag);
    this.noteResidual(header, neededBytes, readFlag);
    this.finish(header, []);
  }

  /** Fails the task, unless it has started. */
  refuse(error: ScsiError): void {
    if (this.running === undefined) this.fail(error);
  }

  fail({ status, senseData }: ScsiError): void {
    const header = newHeader(opcode.response, this.tag);
    header[3] = status;
    this.noteResidual(header, 0, readFlag | writeFlag);
    this.finish(header, senseData === undefined ? [] : [Buffer.of(0, senseData.length), senseData]);
  }

  /** Ends the task without a status. */
  end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.burst?.resolve();
    this.onEnd(this);
  }

  /** The task ends first, so that its response opens the command window. */
  private finish(header: Buffer, data: readonly Buffer[]): void {
    if (this.isEnded) return;
    this.end();
    if (header[0] === opcode.response) header.writeUInt32BE(this.transfers, field.dataSn);
    this.connection.respond(header, data);
  }

  private expectedWith(direction: number): number {
    const { request } = this;
    const hasDirection = (flagsOf(request) & direction) !== 0;
    return hasDirection ? request.header.readUInt32BE(field.expectedBytes) : 0;
  }

  /** RFC 7143, section 11.4.5. */
  private noteResidual(header: Buffer, neededBytes: number, direction: number): void {
    const excess = neededBytes - this.expectedWith(direction);
    if (excess === 0) return;
    header[1] = header.readUInt8(1) | (excess > 0 ? overflowFlag : underflowFlag);
    header.writeUInt32BE(Math.abs(excess), field.count);
  }
}
