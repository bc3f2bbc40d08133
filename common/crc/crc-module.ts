/**
 * Writes the WebAssembly module that computes a CRC (bits reflected, up to 64 of them) with little
 * more than XOR.
 *
 * A CRC is the remainder of the message divided by a polynomial. Dividing by a multiple of that
 * polynomial first leaves the remainder as it is; and a multiple stays one when each power of x is
 * taken eight times, so that its terms are whole bytes apart. Dividing by a multiple of few terms
 * is cheap: each byte becomes itself XOR the bytes at a few fixed distances before it, sixteen at a
 * time. Only the last bytes, as many as the longest distance, are left to a table. (Sam Russell,
 * "Chorba: a novel CRC32 implementation", 2024.)
 *
 * - `divide(from, until)` divides in place.
 * - `rest(from, until)` puts what the division leaves of these bytes at `restAt`, and zeroes in
 *   their place.
 * - `byTable(from, until)` takes the register at 0 over these bytes.
 *
 * The first two go on to the next multiple of 16 bytes.
 */
import {
  type EncodedFunction,
  forEach,
  wasmList,
  wasmModule,
  wasmOp,
  wasmType,
  wasmVector,
} from '../webassembly.ts';

export const vectorBytes = 16;
export const distanceMax = 1024;
/** 256 values of 64 bits. */
export const tableAt = 64;
export const restAt = tableAt + 2048;
/** The most recently divided bytes precede it. */
export const dataAt = restAt + 2 * distanceMax + 64;

const { loop, end, branchIf, get, set, tee, i32, add, lessUnsigned, load, store } = wasmOp;
const xorVectors = wasmVector(0x51);
const zeroVector = wasmVector(0x0c, ...new Array<number>(vectorBytes).fill(0));
const subtract = [0x6b];
const [at, until, local] = [0, 1, 2];

export function crcModule(distances: readonly number[]): Uint8Array<ArrayBuffer> {
  return wasmModule([divide(distances), rest(distances), byTable()]);
}

/** Load offsets cannot be negative, so `at` and `until` point `distanceMax` bytes earlier. */
const stepBack = forEach([at, until], (one) => [
  ...[...get(one), ...i32(distanceMax), ...subtract, ...set(one)],
]);

function quotient(distances: readonly number[]): number[] {
  return [
    ...[...get(at), ...load(distanceMax)],
    ...forEach(distances, (back) => [...get(at), ...load(distanceMax - back), ...xorVectors]),
  ];
}

function onwards(bytes: number): number[] {
  return [
    ...[...get(at), ...i32(bytes), ...add, ...tee(at)],
    ...[...get(until), ...lessUnsigned, ...branchIf(0), ...end],
  ];
}

function divide(distances: readonly number[]): EncodedFunction {
  const body = [
    ...[...wasmList([]), ...stepBack, ...loop],
    ...[...get(at), ...quotient(distances), ...store(distanceMax)],
    ...[...onwards(vectorBytes), ...end],
  ];
  return { name: 'divide', parameters: 2, body };
}

function rest(distances: readonly number[]): EncodedFunction {
  const body = [
    ...[...wasmList([[1, wasmType.i32]]), ...stepBack, ...loop],
    ...[...get(local), ...quotient(distances), ...store(restAt)],
    ...[...get(at), ...zeroVector, ...store(distanceMax)],
    ...[...get(local), ...i32(vectorBytes), ...add, ...set(local)],
    ...[...onwards(vectorBytes), ...end],
  ];
  return { name: 'rest', parameters: 2, body };
}

function byTable(): EncodedFunction {
  const loadWide = (offset: number) => [0x29, 3, offset];
  const storeWide = [0x37, 3, 0];
  const loadByte = [0x2d, 0, 0];
  const [narrow, and, xor, shiftLeft] = [0xa7, 0x71, 0x73, 0x74];
  const [wide, shiftRightWide, xorWide] = [0x42, 0x88, 0x85];
  const body = [
    ...wasmList([[1, wasmType.i64]]),
    ...[...i32(0), ...loadWide(0), ...set(local), ...loop],
    ...[...get(local), narrow, ...get(at), ...loadByte, xor, ...i32(255), and],
    ...[...i32(3), shiftLeft, ...loadWide(tableAt)],
    ...[...get(local), wide, 8, shiftRightWide, xorWide, ...set(local)],
    ...onwards(1),
    ...[...i32(0), ...get(local), ...storeWide, ...end],
  ];
  return { name: 'byTable', parameters: 2, body };
}
