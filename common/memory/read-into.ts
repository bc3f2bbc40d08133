/**
 * Makes a connected socket read into given memory, instead of a new buffer for each read.
 *
 * Node has this as the `onread` option, but not for accepted sockets, so the same internal fields
 * are set here. Where they are missing, all bytes come through `received`. The socket stays a
 * stream: `pause`, `resume`, `unshift` and its other events work.
 */
import { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import { poison } from './poison.ts';

export interface SocketReader {
  /** Bytes that were not read into a target. They are valid only during the call. */
  received(bytes: Buffer): void;
  /**
   * Asked after a read: memory for the next read, not empty. The choice cannot be revoked, so the
   * memory belongs to the socket until `filled` is called or the socket is destroyed.
   */
  target?(): Buffer | undefined;
  /** The last target now starts with this many bytes. May be called while the socket is paused. */
  filled?(bytes: number): void;
}

const scratchBytes = 128 * 1024;
/** Shared by the sockets of this thread. */
let sharedScratch: Buffer | undefined;

/**
 * Call this once per socket. The returned function restores `data` events, if no target is
 * outstanding.
 */
export function readInto(socket: Duplex, reader: SocketReader): () => void {
  let isStopped = false;
  const received = (bytes: Buffer): void => reader.received(bytes);
  socket.on('data', received);
  const stop = (): void => {
    isStopped = true;
    socket.off('data', received);
  };
  const setOnRead = findOnRead(socket);
  if (setOnRead === undefined) return stop;
  sharedScratch ??= Buffer.allocUnsafeSlow(scratchBytes);
  const scratch = sharedScratch;
  // TLS can deliver a record during a write, before Node has switched to the next target.
  const takesTargets = !('getCipher' in socket);
  const isDirect = (): boolean => !isStopped && socket.readableLength === 0;
  setOnRead({
    first: scratch,
    next: () => (takesTargets && isDirect() ? reader.target?.() : undefined) ?? scratch,
    callback: (bytes, memory) => {
      if (memory !== scratch) reader.filled?.(bytes);
      else if (isDirect() && !socket.isPaused()) {
        const arrived = scratch.subarray(0, bytes);
        reader.received(arrived);
        poison(arrived);
      } else return socket.push(Buffer.from(scratch.subarray(0, bytes)));
      return !socket.isPaused();
    },
  });
  return stop;
}

interface OnRead {
  readonly first: Buffer;
  readonly next: () => Buffer;
  /** False stops reading. */
  readonly callback: (bytes: number, memory: Buffer) => boolean;
}

function privateFieldsOf(socket: Duplex): (symbol | undefined)[] {
  const symbols = Object.getOwnPropertySymbols(socket);
  return ['kBuffer', 'kBufferGen', 'kBufferCb'].map((name) =>
    symbols.find(({ description }) => description === name),
  );
}

/** Whether this version of Node.js has the fields, judged by any TCP socket. */
export const canReadInto = (socket: Duplex): boolean => privateFieldsOf(socket).every(Boolean);

function findOnRead(socket: Duplex): ((onRead: OnRead) => void) | undefined {
  const [buffer, generator, listener] = privateFieldsOf(socket);
  const handle: { useUserBuffer?(memory: Buffer): void } | null | undefined = Reflect.get(
    socket,
    '_handle',
  );
  if (!buffer || !generator || !listener || handle?.useUserBuffer === undefined) return undefined;
  return ({ first, next, callback }) => {
    Object.assign(socket, { [buffer]: first, [generator]: next, [listener]: callback });
    handle.useUserBuffer?.(first);
  };
}
