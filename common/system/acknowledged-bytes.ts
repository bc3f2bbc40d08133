/** Asks Linux how much of a TCP connection's output the peer has received. */
import type { Writable } from 'node:stream';
import { findKoffi } from './koffi.ts';

const [levelTcp, optionInfo] = [6, 11];
/** The offset of `tcpi_bytes_acked` in `struct tcp_info`. */
const offset = 120;
let getsockopt: ((...values: unknown[]) => unknown) | undefined;

/** Undefined where the system cannot tell, or if the stream is not an open TCP or TLS socket. */
export function findAcknowledgedBytes(socket: Writable): bigint | undefined {
  const fd: unknown = Reflect.get(socket, '_handle')?.fd;
  if (process.platform !== 'linux' || typeof fd !== 'number') return undefined;
  getsockopt ??= findKoffi()?.load(null).func('int getsockopt(int, int, int, void *, void *)');
  const info = new BigUint64Array(offset / 8 + 1);
  const status = getsockopt?.(fd, levelTcp, optionInfo, info, Uint32Array.of(info.byteLength));
  return status === 0 ? info.at(-1) : undefined;
}
