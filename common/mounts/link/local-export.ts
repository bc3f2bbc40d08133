/** Serves a link's export under any name to a program of this machine, such as nbdfuse. */
import type { Socket } from 'node:net';
import { isFailure } from '../../failure.ts';
import {
  blockSizes,
  command,
  handshakeFlag,
  initMagic,
  multiConnFlag,
  option,
  optionMagic,
  optionReply,
  optionReplyMagic,
  requestBytes,
  requestMagic,
  simpleReplyMagic,
} from '../../nbd/protocol.ts';
import type { Link } from './link.ts';
import { broken, Peer, words } from './peer.ts';

type Carrier = Pick<Link, 'flags' | 'submit'>;

/** Each request counts as at least a page, which limits their number too. */
const unansweredBytesMax = 64 * 2 ** 20;

/** Resolves when the client has gone. */
export async function serveLocally(
  socket: Socket,
  link: Carrier,
  sizeBytes: number,
): Promise<void> {
  const peer = new Peer(socket);
  try {
    await negotiate(peer, { sizeBytes, flags: link.flags & ~multiConnFlag });
    await forward(peer, link);
  } catch (error) {
    if (!isFailure(error, 'unreachable')) throw error;
  } finally {
    socket.destroy();
  }
}

async function negotiate(peer: Peer, terms: { sizeBytes: number; flags: number }): Promise<void> {
  const offered = handshakeFlag.fixedNewstyle | handshakeFlag.noZeroes;
  peer.send(initMagic, optionMagic, Buffer.of(0, offered));
  await peer.take(4);
  for (;;) {
    const header = await peer.take(16);
    const code = header.readUInt32BE(8);
    await peer.take(Math.min(header.readUInt32BE(12), blockSizes.max));
    const reply = (type: number, data: Buffer = Buffer.alloc(0)) =>
      peer.send(optionReplyMagic, words(code, type, data.length), data);
    if (code !== option.go) {
      reply(optionReply.unsupported);
      continue;
    }
    const described = Buffer.alloc(12);
    described.writeBigUInt64BE(BigInt(terms.sizeBytes), 2);
    described.writeUInt16BE(terms.flags, 10);
    reply(optionReply.info, described);
    return reply(optionReply.ack);
  }
}

async function forward(peer: Peer, link: Carrier): Promise<void> {
  let unansweredBytes = 0;
  let onAnswer = () => {};
  for (;;) {
    const header = await peer.take(requestBytes);
    const [type, length] = [header.readUInt16BE(6), header.readUInt32BE(24)];
    if (type === command.disconnect) return;
    const dataBytes = type === command.read || type === command.write ? length : 0;
    if (header.readUInt32BE(0) !== requestMagic || dataBytes > blockSizes.max)
      throw broken('the request is malformed');
    const data = type === command.write ? await peer.takePieces(length) : [];
    const cookie = [header.readUInt32BE(8), header.readUInt32BE(12)];
    const bytes = Math.max(dataBytes, blockSizes.preferred);
    unansweredBytes += bytes;
    link.submit({
      header,
      data,
      answer: (error, read = []) => {
        peer.send(words(simpleReplyMagic, error, ...cookie), ...read);
        unansweredBytes -= bytes;
        onAnswer();
      },
    });
    while (unansweredBytes >= unansweredBytesMax)
      await new Promise<void>((resolve) => {
        onAnswer = resolve;
      });
  }
}
