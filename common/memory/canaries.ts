/**
 * Proves that other code has filled reused memory, where no cursor counts the bytes. A secret
 * number is written to each sector beforehand, and a number that is still there marks a gap.
 *
 * The number is random, or a tenant could store data that fails every read of it.
 */
import { systemRandom } from '../random.ts';

/** Counted from the end, so each sector of data that follows a header has a canary. */
const strideBytes = 512;
const canaryBytes = 8;
const secret = Uint8Array.from(systemRandom.bytes(canaryBytes));
const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = secret;

export function plantCanaries(memory: Uint8Array, from: number, until: number): void {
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

/** Takes the range that was given to `plantCanaries`. */
export function hasCanaries(memory: Uint8Array, from: number, until: number): boolean {
  for (let at = until - canaryBytes; at >= from; at -= strideBytes)
    if (memory[at] === a && isCanary(memory, at)) return true;
  return false;
}

function isCanary(memory: Uint8Array, at: number): boolean {
  for (let index = 0; index < canaryBytes; index++)
    if (memory[at + index] !== secret[index]) return false;
  return true;
}
