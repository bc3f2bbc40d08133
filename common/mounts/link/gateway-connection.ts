/** A connection to an export at one gateway: the client's side of the NBD handshake. */
import type { Clock } from '../../clock.ts';
import { Failure, isFailure } from '../../failure.ts';
import {
  baseAllocation,
  command,
  handshakeFlag,
  info,
  initMagic,
  option,
  optionMagic,
  optionReply,
} from '../../nbd/protocol.ts';
import { requestHeader } from '../../nbd/request-header.ts';
import type { Net } from '../../net.ts';
import { type ExportAddress, exportNameOf } from '../export-address.ts';
import { broken, Peer, words } from './peer.ts';

export interface Dialing {
  readonly net: Net;
  readonly clock: Clock;
  /** `HOST:PORT`. */
  readonly gateway: string;
  /** A gateway greets at once, however long its volumes take to open. */
  readonly greetingMs: number;
}

export interface GatewayConnection {
  readonly peer: Peer;
  readonly sizeBytes: number;
  /** The transmission flags. */
  readonly flags: number;
  /** The gateway answers changes from memory, and relies on the client to resend them. */
  readonly isWriteBack: boolean;
}

/** Includes a takeover of the volume from a failed member. */
const openMs = 60_000;
const optionBytesMax = 65_536;

/** Fails with `denied` if the gateway does not know the export, or else with `unreachable`. */
export async function openExport(
  source: ExportAddress,
  dialing: Dialing,
  { hasBlockStatus = false, canResend = false } = {},
): Promise<GatewayConnection> {
  let peer = await greet(dialing);
  const deadline = dialing.clock.after(openMs, () => peer.cut('the volume did not open in time'));
  try {
    if (source.psk !== undefined) peer = await secure(peer, source.psk, dialing.net);
    const name = counted(exportNameOf(source));
    if (hasBlockStatus) {
      await ask(peer, option.structuredReply);
      await ask(peer, option.setMetaContext, name, words(1), counted(baseAllocation));
    }
    const requests = canResend ? words(2 ** 16 + info.writeBack) : Buffer.alloc(2);
    const replies = await ask(peer, option.go, name, requests);
    const terms = replies.find((one) => one.length === 12 && one.readUInt16BE(0) === info.export);
    if (terms === undefined) throw broken('it did not describe the export');
    const isWriteBack = replies.some(
      (one) => one.length === 2 && one.readUInt16BE(0) === info.writeBack,
    );
    const sizeBytes = Number(terms.readBigUInt64BE(2));
    return { peer, sizeBytes, flags: terms.readUInt16BE(10), isWriteBack };
  } catch (error) {
    peer.socket.destroy();
    throw error;
  } finally {
    deadline.cancel();
  }
}

export async function isAnswering(dialing: Dialing): Promise<boolean> {
  try {
    const peer = await greet(dialing);
    peer.send(optionMagic, words(option.abort, 0));
    peer.socket.destroySoon();
    return true;
  } catch (error) {
    if (!isFailure(error, 'unreachable')) throw error;
    return false;
  }
}

/** Tells the gateway that its client has stopped, and is not only idle. */
export function disconnect({ peer }: GatewayConnection): void {
  peer.send(requestHeader({ type: command.disconnect }));
  peer.socket.end();
}

async function greet({ net, clock, gateway, greetingMs }: Dialing): Promise<Peer> {
  const { hostname, port } = new URL(`nbd://${gateway}`);
  const socket = net.connect({ host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) });
  const peer = new Peer(socket.setKeepAlive(true, 10_000));
  const deadline = clock.after(greetingMs, () => peer.cut('it does not answer'));
  const greeting = await peer.take(18).finally(() => deadline.cancel());
  if (!greeting.subarray(0, 8).equals(initMagic)) {
    socket.destroy();
    throw broken('it is no NBD server');
  }
  peer.send(words(handshakeFlag.fixedNewstyle | handshakeFlag.noZeroes));
  return peer;
}

/** Only suites with the key are offered, so the key proves the gateway's identity too. */
async function secure(plain: Peer, line: string, net: Net): Promise<Peer> {
  await ask(plain, option.startTls);
  const [identity = '', key = ''] = line.split(':');
  const socket = net.connectTls({
    socket: plain.release(),
    ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
    maxVersion: 'TLSv1.2',
    pskCallback: () => ({ identity, psk: Buffer.from(key, 'hex') }),
    checkServerIdentity: () => undefined,
  });
  return new Peer(socket);
}

/** Returns the data of the replies before the acknowledgement. */
async function ask(peer: Peer, code: number, ...pieces: readonly Buffer[]): Promise<Buffer[]> {
  const data = Buffer.concat(pieces);
  peer.send(optionMagic, words(code, data.length), data);
  for (const replies: Buffer[] = []; ;) {
    const header = await peer.take(20);
    const [type, length] = [header.readUInt32BE(12), header.readUInt32BE(16)];
    if (length > optionBytesMax) throw broken('its reply is malformed');
    const reply = await peer.take(length);
    if (type === optionReply.ack) return replies;
    if (type === optionReply.unknown)
      throw new Failure('denied', 'export-revoked', 'it does not know the export');
    if (type === optionReply.tlsRequired) throw broken('it requires TLS');
    if (type >= optionReply.unsupported) throw broken(String(reply) || 'it refused the export');
    replies.push(reply);
  }
}

const counted = (text: string): Buffer =>
  Buffer.concat([words(Buffer.byteLength(text)), Buffer.from(text)]);
