/** A fast equality check for buffers. `toEqual` takes seconds for a megabyte. */
import { expect } from 'vitest';

expect.addEqualityTesters([areEqualBytes]);

function areEqualBytes(a: unknown, b: unknown): true | undefined {
  const areBytes = a instanceof Uint8Array && b instanceof Uint8Array;
  return areBytes && a.constructor === b.constructor && Buffer.compare(a, b) === 0
    ? true
    : undefined;
}
