/**
 * An initiator's TCP connection, with its sequence numbers. Until its login is complete, requests
 * are pulled one at a time, and their total size is limited. Afterwards they are pushed.
 */
import type { Socket } from 'node:net';
import { Failure, isFailure, type Logger, messageOf, renderAddress } from '#common';
import { lengthOf } from '#common/nbd/byte-queue';
import { sendBatched } from '#common/nbd/send-batched';
import {
  field,
  isImmediate,
  type Pdu,
  PduReader,
  paddingOf,
  protocolFailure,
  segmentBytesMax,
} from './pdu.ts';

/** The number of commands that an initiator may have outstanding. */
export const commandWindow = 128;
/** All input of a login or a discovery session. */
export const loginBytesMax = 64 * 1024;
/** Read data waits for the socket, so only an initiator that reads no response reaches this. */
const unsentBytesMax = 2 * 2 ** 20;
const padding = Buffer.alloc(3);

const unmapped = (address = ''): string => address.replace(/^::ffff:(?=.*\.)|%.*/g, '');

export class Connection {
  /** The initiator's IP address. */
  readonly address: string;
  /** The address that the initiator connected to, as `HOST:PORT`. */
  readonly portal: string;
  /** The commands that count against the window. */
  outstanding = 0;
  private readonly socket: Socket;
  private readonly log: Logger;
  private readonly reader = new PduReader();
  private readonly ending = new AbortController();
  private serve: ((pdu: Pdu) => void) | undefined;
  private wake = () => {};
  private drain: PromiseWithResolvers<void> | undefined;
  private loginBytes = 0;
  private statSn = 0;
  private expCmdSn = 0;
  private maxCmdSn = 0;

  constructor(socket: Socket, log: Logger) {
    this.socket = socket;
    this.log = log;
    this.address = unmapped(socket.remoteAddress);
    this.portal = renderAddress({
      host: unmapped(socket.localAddress),
      port: socket.localPort ?? 0,
    });
    socket.on('error', (err) => log.debug({ err }, 'an iSCSI socket failed'));
    socket.on('data', (bytes: Buffer) => this.receive(bytes));
    socket.on('drain', () => this.noteDrain());
    socket.on('end', () => this.close()).on('close', () => this.close());
  }

  /** Aborted when the connection has ended. */
  get ended(): AbortSignal {
    return this.ending.signal;
  }

  /** Set while the socket's buffer is full. */
  get congestion(): Promise<void> | undefined {
    if (!this.socket.writableNeedDrain || this.ended.aborted) return undefined;
    this.drain ??= Promise.withResolvers();
    return this.drain.promise;
  }

  /** The next request of a login or a discovery session. */
  async next(): Promise<Pdu> {
    await this.congestion;
    for (;;) {
      this.ended.throwIfAborted();
      const pdu = this.reader.next();
      if (pdu !== undefined) return pdu;
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
  }

  /** Begins the full feature phase. */
  serveWith(serve: (pdu: Pdu) => void): void {
    this.serve = serve;
    this.reader.dataBytesMax = segmentBytesMax;
    this.receive(Buffer.alloc(0));
  }

  /** A login request sets the first command's number. */
  expect({ header }: Pdu): void {
    this.expCmdSn = header.readUInt32BE(field.cmdSn);
    this.maxCmdSn = this.expCmdSn;
  }

  /** False for a request outside the window, which is ignored (RFC 7143, section 4.2.2.1). */
  admit(request: Pdu): boolean {
    if (isImmediate(request)) return true;
    const cmdSn = request.header.readUInt32BE(field.cmdSn);
    if (((cmdSn - this.expCmdSn) | 0) < 0 || ((this.maxCmdSn - cmdSn) | 0) < 0) return false;
    this.expCmdSn = (cmdSn + 1) >>> 0;
    return true;
  }

  /** Sends a PDU that takes a status sequence number. */
  respond(header: Buffer, data: readonly Buffer[] = []): void {
    this.send(header, data);
    this.statSn = (this.statSn + 1) >>> 0;
  }

  send(header: Buffer, data: readonly Buffer[] = []): void {
    const { socket } = this;
    if (this.ended.aborted) return;
    const dataBytes = lengthOf(data);
    const maxCmdSn = (this.expCmdSn + commandWindow - 1 - this.outstanding) >>> 0;
    if (((maxCmdSn - this.maxCmdSn) | 0) > 0) this.maxCmdSn = maxCmdSn;
    header.writeUIntBE(dataBytes, 5, 3);
    header.writeUInt32BE(this.statSn, field.statSn);
    header.writeUInt32BE(this.expCmdSn, field.expCmdSn);
    header.writeUInt32BE(this.maxCmdSn, field.maxCmdSn);
    const padded = paddingOf(dataBytes) > 0 ? [padding.subarray(0, paddingOf(dataBytes))] : [];
    sendBatched(socket, [header, ...data, ...padded]);
    if (socket.writableLength > unsentBytesMax) this.fail(protocolFailure('reads no responses'));
  }

  /** Responses that the kernel accepts at once still reach the initiator. */
  close(): void {
    if (this.ended.aborted) return;
    this.ending.abort(new Failure('closed', 'iscsi-gone', 'The iSCSI initiator disconnected'));
    this.socket.uncork();
    this.socket.destroy();
    this.wake();
    this.noteDrain();
  }

  /** Closes the connection, and rethrows a bug. */
  fail(error: unknown): void {
    if (!this.ended.aborted)
      this.log.info(
        { initiator: this.address, reason: messageOf(error) },
        'closed an iSCSI connection',
      );
    this.close();
    if (!isFailure(error) || error.kind === 'bug') throw error;
  }

  private receive(bytes: Buffer): void {
    const { reader, serve, ended } = this;
    reader.input.push(bytes);
    try {
      if (serve === undefined) {
        this.loginBytes += bytes.length;
        if (this.loginBytes > loginBytesMax) throw protocolFailure('sent too long a login');
        this.wake();
      } else for (let pdu = reader.next(); pdu && !ended.aborted; pdu = reader.next()) serve(pdu);
    } catch (error) {
      this.fail(error);
    }
  }

  private noteDrain(): void {
    this.drain?.resolve();
    this.drain = undefined;
  }
}
