/**
 * Runs an SFTP session on an SSH channel. The next request is read only when the previous response
 * has left. Queued requests take spare memory, and without that the socket is paused.
 */
import type { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import type { ServerChannel } from 'ssh2';
import { isFailure, type Logger, type SpareMemory } from '#common';
import {
  encode,
  Fields,
  packetBytesMax,
  type Response,
  requestTypes,
  responses,
} from './packets.ts';
import { refusalOf } from './refusal.ts';
import { handleIdleMs, Session } from './session.ts';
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

const unsentBytesMax = 256 * 1024;
/** The window of ssh2, and as much again that it buffers. */
const queuedBytesMax = 4 * 1024 ** 2;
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

  let queue: SpareMemory | undefined;
  let isStalled = false;
  function limitQueue(): void {
    if (channel.readableLength <= 2 * packetBytesMax) return;
    queue ??= parts.s3.takeSpare(queuedBytesMax);
    if (queue !== undefined) return;
    // Only the socket can bring the window for which a response waits.
    if (!isStalled) return void socket.pause();
    const { early, account } = parts;
    if (!early.tryTake(account, queuedBytesMax)) return void socket.destroy();
    queue = { bytes: queuedBytesMax, release: () => early.release(account, queuedBytesMax) };
  }

  async function take(length: number): Promise<Buffer | undefined> {
    while (!closed.aborted && !channel.readableEnded) {
      if (isSweepDue) {
        isSweepDue = false;
        await session.release('idle');
        continue;
      }
      const bytes: Buffer | null = channel.read(length);
      if (bytes !== null) return bytes.length === length ? bytes : undefined;
      queue?.release();
      queue = undefined;
      socket.resume();
      await changed();
    }
    return undefined;
  }

  async function send(id: number, response: Response): Promise<void> {
    // ssh2 writes each SSH packet in three pieces.
    socket.cork();
    process.nextTick(() => socket.uncork());
    for (const piece of encode(id, response)) channel.write(piece, wake);
    const untilMs = clock.monotonicMs() + handleIdleMs;
    while (
      !closed.aborted &&
      (channel.writableLength > 0 || socket.writableLength > unsentBytesMax)
    ) {
      if (clock.monotonicMs() > untilMs) socket.destroy();
      isStalled = channel.writableLength > 0;
      if (isStalled) socket.resume();
      await changed();
    }
    isStalled = false;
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
  socket.on('drain', wake).on('data', limitQueue);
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
    socket.off('drain', wake).off('data', limitQueue).resume();
    queue?.release();
    await session.release('all');
    channel.exit(0);
    channel.end();
  }
}
