/** Portable multi-buffer MD5: hashes up to eight streams in parallel with `md5-module.ts`. */
import { loadWasm, type WasmFunction, wasmMemory } from '../webassembly.ts';
import type { Lane, LaneCode } from './lane-code.ts';
import { dataAt, laneBytes, laneStride, lanesInVector, lanesMax, md5Module } from './md5-module.ts';

interface Machine {
  readonly words: Int32Array;
  readonly data: Uint8Array;
  readonly advance: readonly [one: WasmFunction, four: WasmFunction, eight: WasmFunction];
}

export const portableMd5: LaneCode = {
  algorithm: 'md5',
  name: 'WebAssembly',
  lanesMax,
  lanesMin: 3,
  isFastAlone: false,
  advance: advanceLanes,
};

// Loaded at first use, because many processes never need it.
let machine: Machine | undefined;

function load(): Machine {
  const memory = wasmMemory(dataAt + lanesMax * laneStride);
  const find = loadWasm(md5Module(), memory);
  return {
    words: new Int32Array(memory.buffer),
    data: new Uint8Array(memory.buffer),
    advance: [find('advance1'), find('advance4'), find('advance8')],
  };
}

function advanceLanes(lanes: readonly Lane[], bytes: number): void {
  machine ??= load();
  const { words, data } = machine;
  const [one, four, eight] = machine.advance;
  const several = lanes.length <= lanesInVector ? four : eight;
  const advance = lanes.length === 1 ? one : several;
  const unread = lanes.map((lane) => lane.peek(bytes).toReversed());
  for (const [at, { state }] of lanes.entries())
    for (const [word, value] of state.entries()) words[indexOf(at, word)] = value;
  for (let left = bytes; left > 0; left -= laneBytes) {
    const now = Math.min(left, laneBytes);
    for (const [at, pieces] of unread.entries()) move(pieces, data, dataAt + at * laneStride, now);
    advance(now);
  }
  for (const [at, { state }] of lanes.entries())
    for (const word of state.keys()) state[word] = words[indexOf(at, word)] ?? 0;
}

/** Copies bytes from a stack of chunks, and consumes them. */
function move(pieces: Uint8Array[], target: Uint8Array, at: number, bytes: number): void {
  for (let moved = 0, piece = pieces.pop(); piece !== undefined; piece = pieces.pop()) {
    const count = Math.min(piece.length, bytes - moved);
    target.set(piece.subarray(0, count), at + moved);
    if (count < piece.length) pieces.push(piece.subarray(count));
    moved += count;
    if (moved === bytes) return;
  }
}

/** Vectors hold the same word of four lanes. */
function indexOf(lane: number, word: number): number {
  const vector = Math.floor(lane / lanesInVector) * 4 + word;
  return vector * lanesInVector + (lane % lanesInVector);
}
