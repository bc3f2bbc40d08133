/** Runs the SIMD kernel over fragments of any length and in any number of pieces. */
import { loadWasm, wasmMemory, wasmPageBytes } from '#common/webassembly';
import { multiply } from './field.ts';
import { kernelModule, strideBytes } from './kernel-module.ts';

export type BufferList = readonly Buffer[];

export type SumFragments = typeof sumFragments;

type Sum = (input: number, output: number, tables: number, length: number) => void;

/** More outputs at once would not fit in the processor's registers. */
const outputsAtOnce = 4;

const memory = wasmMemory(wasmPageBytes);
let view = Buffer.from(memory.buffer);
const compiled = new Map<string, Sum>();

/**
 * Output r is the sum over j of `factors[r][j]` times input j. Outputs have equal lengths, and
 * shorter inputs are zero-padded. Synchronous: two parity fragments of 1 MiB of data take about 0.3
 * ms.
 */
export function sumFragments(
  inputs: readonly BufferList[],
  factors: readonly Uint8Array[],
  outputs: readonly Buffer[],
): void {
  for (let from = 0; from < outputs.length; from += outputsAtOnce) {
    const until = Math.min(from + outputsAtOnce, outputs.length);
    sumGroup(inputs, factors.slice(from, until), outputs.slice(from, until));
  }
}

function sumGroup(
  inputs: readonly BufferList[],
  factors: readonly Uint8Array[],
  outputs: readonly Buffer[],
): void {
  const length = outputs[0]?.length ?? 0;
  const outputAt = inputs.length * strideBytes;
  const tablesAt = outputAt + outputs.length * strideBytes;
  reserve(tablesAt + factors.length * inputs.length * 32);
  writeTables(tablesAt, factors);
  const sum = sumOf(inputs.length, factors);
  const readers = inputs.map((pieces) => new PieceReader(pieces));
  for (let at = 0; at < length; at += strideBytes) {
    const bytes = Math.min(strideBytes, length - at);
    for (const [index, reader] of readers.entries())
      reader.copyTo(view, index * strideBytes, bytes);
    sum(0, outputAt, tablesAt, (bytes + 15) & ~15);
    for (const [row, output] of outputs.entries()) {
      const start = outputAt + row * strideBytes;
      view.copy(output, at, start, start + bytes);
    }
  }
}

/** Compiles one module per shape. There are few shapes. */
function sumOf(inputs: number, factors: readonly Uint8Array[]): Sum {
  const plain = factors.map((row) => row.every((factor) => factor === 1));
  const shape = `${inputs} ${plain.map(Number).join('')}`;
  const known = compiled.get(shape);
  if (known !== undefined) return known;
  const run: Sum = loadWasm(kernelModule({ inputs, plain }), memory)('sum');
  compiled.set(shape, run);
  return run;
}

function reserve(bytes: number): void {
  const missing = bytes - memory.buffer.byteLength;
  if (missing <= 0) return;
  memory.grow(Math.ceil(missing / wasmPageBytes));
  view = Buffer.from(memory.buffer);
}

const tablesByFactor = Array.from({ length: 256 }, (_, factor) =>
  Uint8Array.from({ length: 32 }, (__, at) => multiply(factor, at < 16 ? at : (at - 16) << 4)),
);

function writeTables(at: number, factors: readonly Uint8Array[]): void {
  let offset = at;
  for (const row of factors)
    for (const factor of row) {
      const table = tablesByFactor[factor];
      if (table !== undefined) view.set(table, offset);
      offset += 32;
    }
}

class PieceReader {
  private readonly pieces: BufferList;
  private piece = 0;
  private offset = 0;

  constructor(pieces: BufferList) {
    this.pieces = pieces;
  }

  copyTo(target: Buffer, at: number, bytes: number): void {
    const end = at + ((bytes + 15) & ~15);
    let to = at;
    for (let left = bytes; left > 0;) {
      const piece = this.pieces[this.piece];
      if (piece === undefined) break;
      const taken = piece.copy(target, to, this.offset, this.offset + left);
      this.offset += taken;
      to += taken;
      left -= taken;
      if (this.offset < piece.length) continue;
      this.piece += 1;
      this.offset = 0;
    }
    if (to < end) target.fill(0, to, end);
  }
}
