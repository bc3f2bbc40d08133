/**
 * The portal that initiators connect to. It holds a login until its target is ready, relays the
 * connection to tgtd on the loopback interface, and passes its commands through the `SessionFence`.
 */
import { createServer, type Socket } from 'node:net';
import { type Logger, type Net, renderAddress, type Timer } from '#common';
import {
  completesLogin,
  findKey,
  isFinal,
  opcode,
  opcodeOf,
  type Pdu,
  PduReader,
  Sequence,
  textOf,
  withText,
} from './pdu.ts';
import { FencedSession, type SessionFence } from './session-fence.ts';
import { type Portal, segmentBytesMax } from './tgt.ts';

export interface PortalParts {
  readonly portal: Portal;
  /** Returns tgtd's address, if it runs. Discovery has no target. */
  prepare(target: string | undefined): Promise<Portal | undefined>;
  readonly fence: SessionFence;
  readonly net: Net;
  readonly log: Logger;
}

const connectionsMax = 2048;
/** For a login, and for a whole discovery session. Neither is pinged. */
export const loginMsMax = 60_000;
/** The default of MaxRecvDataSegmentLength, which also applies during a login. */
const defaultSegmentBytes = 8192;
/** A basic header segment and the longest additional ones. */
const headersBytesMax = 48 + 1020;

/** Returns the function that closes the portal and its connections. */
export async function openPortal(parts: PortalParts): Promise<() => void> {
  const initiators = new Set<Socket>();
  const server = createServer({ noDelay: true }, (initiator) => {
    initiators.add(initiator);
    initiator.on('close', () => initiators.delete(initiator));
    initiator.on('error', (error) => parts.log.debug({ err: error }, 'an iSCSI socket failed'));
    void admit(parts, initiator);
  });
  server.maxConnections = connectionsMax;
  await parts.net.listen(server, parts.portal);
  server.on('error', (error) => parts.log.error({ err: error }, 'the iSCSI portal failed'));
  return () => {
    server.close();
    for (const initiator of initiators) initiator.destroy();
  };
}

/** A failure only closes the connection, because initiators give up after a refused login. */
async function admit(parts: PortalParts, initiator: Socket): Promise<void> {
  const deadline = parts.fence.clock.after(loginMsMax, () => initiator.destroy());
  initiator.on('close', () => deadline.cancel());
  const login = await peekLogin(initiator);
  if (login === undefined) return;
  const target = targetOf(login);
  const tgtd = await parts.prepare(target).catch((error: unknown) => {
    parts.log.warn({ err: error, target }, 'cannot serve an iSCSI login');
  });
  if (tgtd === undefined || initiator.destroyed) initiator.destroy();
  else new Relay({ ...parts, tgtd }, initiator, deadline);
}

/** The keys of the first request, which stays in the paused socket. Undefined if it closes. */
function peekLogin(initiator: Socket): Promise<string | undefined> {
  const reader = new PduReader();
  const chunks: Buffer[] = [];
  return new Promise((resolve) => {
    const receive = (bytes: Buffer) => {
      chunks.push(bytes);
      const [first] = reader.read(bytes);
      if (first !== undefined) {
        initiator.off('data', receive).pause().unshift(Buffer.concat(chunks));
        resolve(textOf(first));
      } else if (reader.pendingBytes > headersBytesMax + defaultSegmentBytes) initiator.destroy();
    };
    initiator.on('data', receive).on('close', () => resolve(undefined));
  });
}

const targetOf = (login: string): string | undefined =>
  findKey(login, 'SessionType') === 'Discovery' ? undefined : findKey(login, 'TargetName');

class Relay {
  private readonly parts: PortalParts & { readonly tgtd: Portal };
  private readonly initiator: Socket;
  private readonly tgtd: Socket;
  private readonly requests = new PduReader();
  private readonly responses = new PduReader();
  private readonly sequence = new Sequence();
  private readonly deadline: Timer;
  /** The keys of the first login request, which name the target. */
  private login: string | undefined;
  private isLoggedIn = false;
  /** Discovery has none. */
  private session: FencedSession | undefined;
  /** The initiator's MaxRecvDataSegmentLength. */
  private textBytesMax = defaultSegmentBytes;
  /** The start of a key that the next text response completes. */
  private carriedText = '';
  private isEnded = false;

  constructor(parts: Relay['parts'], initiator: Socket, deadline: Timer) {
    const tgtd = parts.net.connect(parts.tgtd);
    this.parts = parts;
    this.initiator = initiator;
    this.tgtd = tgtd;
    this.deadline = deadline;
    tgtd.on('error', (error) => parts.log.debug({ err: error }, 'an iSCSI socket failed'));
    initiator.on('data', (bytes: Buffer) => this.receiveRequests(bytes)).resume();
    initiator.on('drain', () => tgtd.resume());
    initiator.on('end', () => this.end());
    initiator.on('close', () => this.end());
    tgtd.on('data', (bytes: Buffer) => this.receiveResponses(bytes));
    tgtd.on('drain', () => initiator.resume());
    tgtd.on('close', () => {
      this.session?.close();
      this.end();
    });
  }

  /** Closes only our half of tgtd's connection, whose end tells that its commands are complete. */
  private end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.session?.abandon();
    this.initiator.destroy();
    this.tgtd.end().resume();
  }

  private cut(reason: string): void {
    if (this.isEnded) return;
    const target = findKey(this.login ?? '', 'TargetName');
    const fields = { target, initiator: this.initiator.remoteAddress, reason };
    this.parts.log.warn(fields, 'closed an iSCSI connection');
    this.end();
  }

  private receiveRequests(bytes: Buffer): void {
    const { initiator, tgtd, requests } = this;
    tgtd.cork();
    for (const pdu of requests.read(bytes)) {
      if (this.isEnded) break;
      if (!this.isLoggedIn) this.noteLogin(textOf(pdu));
      if (this.session === undefined) send(tgtd, pdu);
      else this.session.request(pdu);
    }
    tgtd.uncork();
    const dataBytesMax = this.session === undefined ? defaultSegmentBytes : segmentBytesMax;
    if (requests.pendingBytes > headersBytesMax + dataBytesMax) this.end();
    else if (tgtd.writableNeedDrain) initiator.pause();
  }

  private noteLogin(text: string): void {
    this.login ??= text;
    this.textBytesMax = Number(findKey(text, 'MaxRecvDataSegmentLength')) || this.textBytesMax;
  }

  private receiveResponses(bytes: Buffer): void {
    const { initiator, tgtd } = this;
    initiator.cork();
    for (const pdu of this.responses.read(bytes)) {
      if (this.isEnded) break;
      this.sequence.note(pdu);
      if (this.isLoggedIn) this.session?.noteResponse(pdu);
      else this.noteLoginResponse(pdu);
      send(initiator, opcodeOf(pdu) === opcode.textResponse ? this.readdress(pdu) : pdu);
    }
    initiator.uncork();
    if (initiator.writableNeedDrain) tgtd.pause();
  }

  private noteLoginResponse(pdu: Pdu): void {
    // After a Reject, tgtd would take the target's name from a later request.
    if (opcodeOf(pdu) !== opcode.loginResponse) this.end();
    if (this.isEnded || !completesLogin(pdu)) return;
    this.isLoggedIn = true;
    const target = targetOf(this.login ?? '');
    if (target === undefined) return;
    this.deadline.cancel();
    this.session = new FencedSession(this.parts.fence, target, {
      forward: (request) => send(this.tgtd, request),
      ping: (tag) => send(this.initiator, this.sequence.ping(tag)),
      cut: (reason) => this.cut(reason),
    });
  }

  /** SendTargets must report the address that the initiator connected to, and not tgtd's. */
  private readdress(pdu: Pdu): Pdu {
    const all = this.carriedText + textOf(pdu);
    const end = isFinal(pdu) ? all.length : all.lastIndexOf('\0') + 1;
    this.carriedText = all.slice(end);
    const { localAddress = '', localPort: port = 0 } = this.initiator;
    const host = localAddress.replace(/^::ffff:(?=.*\.)|%.*/g, '');
    const keyOf = (portal: Portal) => `TargetAddress=${renderAddress(portal)},1\0`;
    const records = all.slice(0, end).split(keyOf(this.parts.tgtd));
    const text = records.join(keyOf({ host, port }));
    // A record without an address refers to that of this connection (RFC 7143, appendix C).
    return withText(pdu, text.length <= this.textBytesMax ? text : records.join(''));
  }
}

function send(socket: Socket, { parts }: Pdu): void {
  if (socket.writable) for (const part of parts) socket.write(part);
}
