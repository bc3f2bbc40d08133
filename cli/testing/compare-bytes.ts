/** A fast equality check for buffers. `toEqual` takes seconds for a megabyte. */
import { expect } from 'vitest';

/** Set-up files run again for each test file of a process. */
const key = Symbol.for('pileus.compares-bytes');
if (!(key in globalThis)) expect.addEqualityTesters([areEqualBytes]);
Object.assign(globalThis, { [key]: true });

function areEqualBytes(a: unknown, b: unknown): true | undefined {
  const areBytes = a instanceof Uint8Array && b instanceof Uint8Array;
  return areBytes && a.constructor === b.constructor && Buffer.compare(a, b) === 0
    ? true
    : undefined;
}
