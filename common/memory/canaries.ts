/**
 * Proves that other code has filled reused memory, where no cursor counts the bytes. A secret
 * number is written to it at intervals beforehand, and one that is still there marks a gap.
 *
 * The number is random, or a tenant could store data that fails every read of it.
 */
import { systemRandom } from '../random.ts';

const canaryBytes = 8;
const secret = Uint8Array.from(systemRandom.bytes(canaryBytes));
const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = secret;

/** Strides count from the end, so they match the sectors of data that follows a header. */
export function plantCanaries(
  memory: Uint8Array,
  from: number,
  until: number,
  strideBytes: number,
): void {
  // Single bytes, because a `DataView` would be allocated for each reply.
  for (let at = until - canaryBytes; at >= from; at -= strideBytes) {
    memory[at] = a;
    memory[at + 1] = b;
    memory[at + 2] = c;
    memory[at + 3] = d;
    memory[at + 4] = e;
    memory[at + 5] = f;
    memory[at + 6] = g;
    memory[at + 7] = h;
  }
}

/** Takes the arguments that were given to `plantCanaries`. */
export function hasCanaries(
  memory: Uint8Array,
  from: number,
  until: number,
  strideBytes: number,
): boolean {
  for (let at = until - canaryBytes; at >= from; at -= strideBytes)
    if (memory[at] === a && isCanary(memory, at)) return true;
  return false;
}

function isCanary(memory: Uint8Array, at: number): boolean {
  for (let index = 0; index < canaryBytes; index++)
    if (memory[at + index] !== secret[index]) return false;
  return true;
}
