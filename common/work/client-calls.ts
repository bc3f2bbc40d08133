/** Counts the device calls for clients in all threads, so that repair can yield to them. */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

const key = 'pileus-client-calls';
const inherited = getEnvironmentData(key);
const memory = inherited instanceof SharedArrayBuffer ? inherited : new SharedArrayBuffer(4);
setEnvironmentData(key, memory);
const cell = new Uint32Array(memory);

export function countClientCall(): void {
  Atomics.add(cell, 0, 1);
}

/** Wraps at 2^32. */
export function clientCalls(): number {
  return Atomics.load(cell, 0);
}
