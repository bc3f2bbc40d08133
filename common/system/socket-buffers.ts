/** Limits the kernel's buffers of a TCP connection, and how long it keeps one that is dead. */
import type { Duplex } from 'node:stream';
import { findKoffi } from './koffi.ts';

type Option = readonly [level: number, name: number];

const notSentLowWater: Option = [6, 25];
const receiveBuffer: Option = [1, 8];
const keepAliveIdle: Option = [6, 4];
const keepAliveInterval: Option = [6, 5];
const userTimeout: Option = [6, 18];
/** Since Linux 5.14. */
const bufferLock: Option = [1, 72];
let setsockopt: ((...values: unknown[]) => unknown) | undefined;

/** Bytes in flight do not count, so a distant client is as fast as before. */
export function limitUnsentBytes(socket: Duplex, bytes: number): void {
  setOption(socket, notSentLowWater, bytes);
}

/** The returned function lets the kernel size the buffer again. */
export function limitReceivedBytes(socket: Duplex, bytes: number): () => void {
  // The kernel doubles the value.
  setOption(socket, receiveBuffer, bytes / 2);
  return () => setOption(socket, bufferLock, 0);
}

/**
 * For a socket with keepalive. Its probes alone would not end a connection with unacknowledged
 * data.
 */
export function limitSilence(socket: Duplex, seconds: number): void {
  for (const option of [keepAliveIdle, keepAliveInterval])
    setOption(socket, option, Math.ceil(seconds / 6));
  setOption(socket, userTimeout, seconds * 1000);
}

/** Does nothing where the system lacks the option, or the stream is no open TCP or TLS socket. */
function setOption(socket: Duplex, [level, name]: Option, value: number): void {
  const fd: unknown = Reflect.get(socket, '_handle')?.fd;
  if (process.platform !== 'linux' || typeof fd !== 'number') return;
  setsockopt ??= findKoffi()?.load(null).func('int setsockopt(int, int, int, void *, uint32_t)');
  setsockopt?.(fd, level, name, Int32Array.of(value), Int32Array.BYTES_PER_ELEMENT);
}
