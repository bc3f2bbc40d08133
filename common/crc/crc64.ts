/**
 * CRC64NVME, which S3 computes for every upload that declares no checksum. WebAssembly has no
 * carry-less multiplication and tables are slow, so a long input is first shortened by XOR alone
 * (Sam Russell, "Chorba: A novel CRC32 implementation", 2024).
 *
 * 1. The register is added to the first bytes, and zeroes in front make whole vectors of 16 bytes.
 * 2. Subtracting a multiple of the polynomial keeps the CRC. With a sparse multiple, that removes
 *    the first vector by adding it to a few later vectors, until `remainderBytes` are left.
 * 3. The remaining bytes go through tables, eight bytes at a time.
 */
import { Buffer } from 'node:buffer';
import {
  canLoadWasm,
  loadWasm,
  wasmList,
  wasmMemory,
  wasmModule,
  wasmOp,
  wasmType,
  wasmVector,
} from '../webassembly.ts';

/** The polynomial in reflected form. */
const polynomial = 0x9a6c9329ac4bc9b5n;
/**
 * x^213 plus each x^(213 - distance) is a multiple of the polynomial, found by a search for few
 * terms. So is its 128th power, which has the same terms a vector apart.
 */
const distances = [45, 54, 61, 73, 74, 120, 145, 159, 161, 162, 191, 213];
const vectorBytes = 16;
const remainderBytes = vectorBytes * Math.max(...distances);
/** Small enough for the copy to stay in the CPU cache. */
const sliceBytes = 256 * 1024;

const tableBytes = 8 * 256;
const remainderAt = 8 * tableBytes;
/** The `remainderBytes` before the input stay zero. */
const inputAt = remainderAt + 2 * remainderBytes + vectorBytes;

let engine: ReturnType<typeof loadEngine> | undefined;

export class Crc64Nvme {
  /** Little-endian. */
  private readonly register = new Uint8Array(8).fill(0xff);

  update(data: Uint8Array): void {
    for (let at = 0; at < data.length; at += sliceBytes)
      this.add(data.subarray(at, at + sliceBytes));
  }

  /** Big-endian. */
  digest(): Buffer {
    return Buffer.from(this.register.map((byte) => ~byte).reverse());
  }

  private add(slice: Uint8Array): void {
    engine ??= loadEngine();
    const { bytes, fold, sum } = engine;
    const { register } = this;
    const start = inputAt + (-slice.length & (vectorBytes - 1));
    let [from, end] = [inputAt, start + slice.length];
    bytes.fill(0, inputAt, start).set(slice, start);
    // The register can be longer than the slice. `sum` adds what it finds after the end.
    bytes.fill(0, end, end + 8);
    for (let at = 0; at < 8; at++)
      bytes[start + at] = (bytes[start + at] ?? 0) ^ (register[at] ?? 0);
    const last = end - remainderBytes;
    if (last > inputAt) {
      // The remainder is moved away, because its vectors are not added to later ones.
      bytes.copyWithin(remainderAt, last, end + 8).fill(0, last, end);
      [from, end] = [remainderAt, remainderAt + remainderBytes];
      fold(inputAt, last, inputAt - remainderBytes);
      fold(from, end, last - remainderBytes);
    }
    sum(from, end);
    for (let at = 0; at < 8; at++) register[at] = bytes[end + at] ?? 0;
  }
}

function loadEngine() {
  const memory = wasmMemory(inputAt + sliceBytes + vectorBytes);
  const tables = new BigUint64Array(memory.buffer, 0, remainderAt / 8);
  // Table n has the CRC of each byte that is followed by n zeroes.
  for (let at = 0; at < tables.length; at++) {
    let crc = at < 256 ? BigInt(at) : (tables[at - 256] ?? 0n);
    if (at >= 256) crc = (crc >> 8n) ^ (tables[Number(crc & 255n)] ?? 0n);
    else for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ ((crc & 1n) * polynomial);
    tables[at] = crc;
  }
  const moduleFor = (word: Word) =>
    wasmModule([
      { name: 'fold', parameters: 3, body: foldBody(word) },
      { name: 'sum', parameters: 2, body: sumBody() },
    ]);
  const withSimd = moduleFor(vector);
  const find = loadWasm(canLoadWasm(withSimd) ? withSimd : moduleFor(integer), memory);
  return { bytes: new Uint8Array(memory.buffer), fold: find('fold'), sum: find('sum') };
}

const op = {
  ...wasmOp,
  xor64: [0x85],
  /** The byte at this index of a 64-bit value, times 8. */
  indexOf: (byte: number) => [0x42, 8 * byte, 0x88, 0xa7, ...wasmOp.i32(255), 0x71, 0x41, 3, 0x74],
};

/** What `fold` adds in one step. XOR has no carry, so the result is the same for both. */
const vector = { bytes: vectorBytes, load: op.load, store: op.store, xor: wasmVector(0x51) };
const integer = { bytes: 8, load: op.load64, store: op.store64, xor: op.xor64 };
type Word = typeof vector;

/** The locals of both functions. */
const [at, end, sources, crc] = [0, 1, 2, 2];

const advance = (local: number, bytes: number) =>
  [op.get(local), op.i32(bytes), op.add, op.set(local)].flat();
const untilEnd = [op.get(at), op.get(end), op.lessUnsigned, op.branchIf(0), op.end].flat();

/** Adds to each vector those at `distances` before the place `remainderBytes` after `sources`. */
function foldBody({ bytes, load, store, xor }: Word): number[] {
  const addends = distances.flatMap((distance) => [
    op.get(sources),
    load(remainderBytes - vectorBytes * distance),
    xor,
  ]);
  return [
    ...[wasmList([]), op.loop, op.get(at), op.get(at), load(0), ...addends, store(0)],
    ...[advance(sources, bytes), advance(at, bytes), untilEnd, op.end],
  ].flat();
}

/** Adds the CRC of the bytes, from a register of zero, to the eight bytes after them. */
function sumBody(): number[] {
  const lookups = [0, 1, 2, 3, 4, 5, 6, 7].flatMap((byte) => [
    op.get(crc),
    op.indexOf(byte),
    op.load64((7 - byte) * tableBytes),
    byte === 0 ? [] : op.xor64,
  ]);
  const plusNext = [op.get(at), op.load64(0), op.get(crc), op.xor64].flat();
  return [
    ...[wasmList([[1, wasmType.i64]]), op.loop, plusNext, op.set(crc), ...lookups, op.set(crc)],
    ...[advance(at, 8), untilEnd, op.get(at), plusNext, op.store64(0), op.end],
  ].flat();
}
