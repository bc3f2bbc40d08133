/**
 * Sums fragments with the system's ISA-L, which works in place and with the widest vectors. It uses
 * the same field and is given our coefficients, so its fragments are those of `kernel.ts`.
 */
import { assert } from '#common';
import { findIsalFunction } from '#common/system/isal';
import { multiply } from './field.ts';
import type { BufferList, SumFragments } from './kernel.ts';
import { parityRows } from './matrix.ts';

const tableBytes = 32;
/** Stands in for the part of an input beyond its end. */
const zeroes = Buffer.alloc(4096);

/** Undefined if the library is not installed, or fails its self-test. */
export function findIsalKernel(file?: string): SumFragments | undefined {
  const find = (declaration: string) => findIsalFunction(declaration, file);
  const expand = find(
    'void ec_init_tables(int k, int rows, const uint8_t *factors, uint8_t *tables)',
  );
  const encode = find(
    'void ec_encode_data(int bytes, int k, int rows, const uint8_t *tables, const uint8_t **inputs, uint8_t **outputs)',
  );
  if (expand === undefined || encode === undefined) return undefined;
  const known = new WeakMap<readonly Uint8Array[], Buffer>();
  const sum: SumFragments = (inputs, factors, outputs) => {
    const [k, rows, length = 0] = [inputs.length, outputs.length, outputs[0]?.length];
    if (rows === 0) return;
    // Invariant: the library touches no byte beyond the tables and the buffers.
    assert(
      factors.length === rows &&
        factors.every((row) => row.length === k) &&
        outputs.every((output) => output.length === length),
      'each output has the same length, and a factor for each input',
    );
    let tables = known.get(factors);
    if (tables === undefined) {
      tables = Buffer.alloc(tableBytes * k * rows);
      expand(k, rows, Buffer.concat(factors), tables);
      known.set(factors, tables);
    }
    const unread = inputs.map((pieces) => pieces.filter((piece) => piece.length > 0).reverse());
    for (let at = 0; at < length;) {
      const next = unread.map((pieces) => pieces.pop() ?? zeroes);
      const bytes = Math.min(length - at, ...next.map((piece) => piece.length));
      encode(
        bytes,
        k,
        rows,
        tables,
        next,
        outputs.map((output) => output.subarray(at)),
      );
      for (const [index, piece] of next.entries())
        if (piece !== zeroes && piece.length > bytes) unread[index]?.push(piece.subarray(bytes));
      at += bytes;
    }
  };
  return passesSelfTest(sum) ? sum : undefined;
}

/** Covers the library's vector loops and, in the second piece, its code for short inputs. */
function passesSelfTest(sum: SumFragments): boolean {
  const [length, cutAt] = [1000, 993];
  const factors = parityRows(3, 2);
  const data = [1, 2, 3].map((seed) =>
    Buffer.from(
      Array.from({ length }, (_, at) => Math.imul(at + seed * length, 0x9e3779b1) >>> 24),
    ),
  );
  const inputs: BufferList[] = data.map((one) => [one.subarray(0, cutAt), one.subarray(cutAt)]);
  const outputs = factors.map(() => Buffer.alloc(length));
  sum(inputs, factors, outputs);
  const expected = (row: Uint8Array, at: number) =>
    row.reduce((total, factor, column) => total ^ multiply(factor, data[column]?.[at] ?? 0), 0);
  return factors.every((row, index) =>
    outputs[index]?.every((byte, at) => byte === expected(row, at)),
  );
}
