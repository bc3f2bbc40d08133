/**
 * Runs an SFTP session on an SSH channel. The next request is read only when the previous response
 * has left, so SSH's window of 2 MiB bounds what a client can queue.
 */
import type { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import type { ServerChannel } from 'ssh2';
import { isFailure, type Logger } from '#common';
import {
  encode,
  Fields,
  packetBytesMax,
  type Response,
  requestTypes,
  responses,
} from './packets.ts';
import { refusalOf } from './refusal.ts';
import { Session } from './session.ts';
import type { UploadParts } from './upload.ts';

export interface ChannelParts extends UploadParts {
  readonly channel: ServerChannel;
  readonly socket: Socket;
  readonly log: Logger;
  /** The channel or its connection has closed. */
  readonly closed: AbortSignal;
  /** OpenSSH drops the message of a status, and prints the channel's standard error. */
  readonly printsErrors: boolean;
}

const unsentBytesMax = 512 * 1024;
export const sweepMs = 30_000;
const version = 3;

export async function serveChannel(parts: ChannelParts): Promise<void> {
  const { channel, socket, closed, log } = parts;
  const session = new Session(parts);
  const { clock } = parts.s3.parts;
  let change = Promise.withResolvers<void>();
  const wake = () => change.resolve();
  const changed = () => {
    change = Promise.withResolvers();
    return change.promise;
  };
  let isSweepDue = false;
  let printed = '';
  const sweep = () => {
    isSweepDue = true;
    timer = clock.after(sweepMs, sweep);
    wake();
  };
  let timer = clock.after(sweepMs, sweep);

  async function take(length: number): Promise<Buffer | undefined> {
    while (!closed.aborted && !channel.readableEnded) {
      if (isSweepDue) {
        isSweepDue = false;
        await session.release('idle');
        continue;
      }
      const bytes: Buffer | null = channel.read(length);
      if (bytes !== null) return bytes.length === length ? bytes : undefined;
      await changed();
    }
    return undefined;
  }

  async function send(id: number, response: Response): Promise<void> {
    // ssh2 writes each SSH packet in three pieces.
    socket.cork();
    process.nextTick(() => socket.uncork());
    for (const piece of encode(id, response)) channel.write(piece, wake);
    while (
      !closed.aborted &&
      (channel.writableLength > 0 || socket.writableLength > unsentBytesMax)
    )
      await changed();
  }

  function refuse(type: number | undefined, error: unknown): Response {
    if (!isFailure(error) || error.kind === 'bug') log.error({ err: error }, 'SFTP request failed');
    const { status, message } = refusalOf(error);
    const isUnexplained =
      status !== 'missing' && status !== 'denied' && type !== requestTypes.mkdir;
    // ssh2 would repeat data if the standard error had to wait for the window.
    const hasRoom = Reflect.get(Object(channel.outgoing), 'window') > packetBytesMax;
    if (parts.printsErrors && isUnexplained && hasRoom && message !== printed) {
      printed = message;
      channel.stderr.write(`${message}\r\n`);
    }
    return responses.status(status, message);
  }

  channel.on('readable', wake).on('end', wake);
  socket.on('drain', wake);
  closed.addEventListener('abort', wake);
  try {
    for (let head = await take(4); head !== undefined; head = await take(4)) {
      const length = head.readUInt32BE();
      const packet = length >= 5 && length <= packetBytesMax ? await take(length) : undefined;
      if (packet === undefined) break;
      const [type, fields] = [packet[0], new Fields(packet)];
      const id = fields.uint32();
      if (type === requestTypes.init) await send(version, responses.version);
      else await send(id, await session.answer(type, fields).catch((error) => refuse(type, error)));
    }
  } finally {
    timer.cancel();
    socket.off('drain', wake);
    await session.release('all');
    channel.exit(0);
    channel.end();
  }
}
