/** Computes a CRC with the WebAssembly module of `crc-module.ts`. */
import { loadWasm, type WasmFunction, wasmMemory } from '../webassembly.ts';
import { crcModule, dataAt, distanceMax, restAt, tableAt, vectorBytes } from './crc-module.ts';

export interface CrcKind {
  /** Bits reflected, without the highest term. */
  readonly polynomial: bigint;
  /**
   * A sparse multiple of the polynomial, as the distance of each term from the highest. These are
   * low-weight codewords of the CRC. Distances below about 100 would stall a load on the preceding
   * store.
   */
  readonly distances: readonly number[];
}

/** The chunk size. A chunk and its predecessor fit into the L1 cache. */
const pieceBytes = 16_384;

export class CrcEngine {
  /** Low and high word; set before `advance`, read after it. */
  readonly register: Uint32Array;
  private readonly bytes: Uint8Array;
  private readonly words: Uint32Array;
  private readonly reach: number;
  private readonly divide: WasmFunction;
  private readonly rest: WasmFunction;
  private readonly byTable: WasmFunction;

  constructor({ polynomial, distances }: CrcKind) {
    const memory = wasmMemory(dataAt + pieceBytes + 2 * distanceMax);
    const find = loadWasm(crcModule(distances), memory);
    this.bytes = new Uint8Array(memory.buffer);
    this.words = new Uint32Array(memory.buffer);
    this.register = this.words.subarray(0, 2);
    this.reach = Math.max(...distances);
    this.divide = find('divide');
    this.rest = find('rest');
    this.byTable = find('byTable');
    new BigUint64Array(memory.buffer, tableAt, 256).set(tableOf(polynomial));
  }

  advance(data: Uint8Array): void {
    const { bytes, reach } = this;
    if (data.length < reach + vectorBytes) {
      bytes.set(data, dataAt);
      if (data.length > 0) this.byTable(dataAt, dataAt + data.length);
      return;
    }
    const divided = data.length - reach - ((data.length - reach) % vectorBytes);
    bytes.fill(0, dataAt - reach, dataAt);
    let from = 0;
    for (; divided - from > pieceBytes; from += pieceBytes) {
      this.take(data.subarray(from, from + pieceBytes), pieceBytes);
      bytes.copyWithin(dataAt - reach, dataAt + pieceBytes - reach, dataAt + pieceBytes);
    }
    this.take(from === 0 ? data : data.subarray(from), divided - from);
    this.rest(dataAt + divided - from, dataAt + data.length - from);
    this.byTable(restAt, restAt + data.length - divided);
  }

  /** The register is XORed into the first bytes, and is zero from then on. */
  private take(piece: Uint8Array, divided: number): void {
    const { words } = this;
    this.bytes.set(piece, dataAt);
    for (let at = 0; at < 2; at++) {
      words[dataAt / 4 + at] = (words[dataAt / 4 + at] ?? 0) ^ (words[at] ?? 0);
      words[at] = 0;
    }
    this.divide(dataAt, dataAt + divided);
  }
}

function tableOf(polynomial: bigint): bigint[] {
  return Array.from({ length: 256 }, (_, byte) => {
    let value = BigInt(byte);
    for (let bit = 0; bit < 8; bit++) value = (value >> 1n) ^ ((value & 1n) * polynomial);
    return value;
  });
}
