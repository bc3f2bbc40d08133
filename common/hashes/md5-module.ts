/**
 * Writes the WebAssembly module that computes MD5 (RFC 1321) of one, four or eight streams side by
 * side.
 *
 * Each step of MD5 waits for the one before, so one stream leaves most of a processor idle. Here a
 * vector holds the same word of four streams, and two vectors are worked on in turns. All 64 steps
 * are written out.
 *
 * `advance1`, `advance4` and `advance8` take a number of bytes, a multiple of 64, and go through as
 * many of each stream. Memory, from its beginning: the states, one vector for each of the words a,
 * b, c, d of streams 0 to 3, then the same of 4 to 7; at `dataAt` the data, stream after stream,
 * `laneStride` apart.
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

export const lanesInVector = 4;
export const lanesMax = 8;
/** The chunk size of each stream. The chunks of all streams fit into the L2 cache. */
export const laneBytes = 16_384;
/** A stride of a power of two would map all streams to the same cache sets. */
export const laneStride = laneBytes + 64;
export const dataAt = 128;
const blockBytes = 64;

export function md5Module(): Uint8Array<ArrayBuffer> {
  return wasmModule([advanceOne(), advanceVectors(1), advanceVectors(2)]);
}

const { loop, end, branchIf, get, set, tee, i32, add, lessUnsigned, load, store } = wasmOp;

const constants = Array.from({ length: 64 }, (_, at) =>
  Math.trunc(Math.abs(Math.sin(at + 1)) * 2 ** 32),
);
const turns = [
  [7, 12, 17, 22],
  [5, 9, 14, 20],
  [4, 11, 16, 23],
  [6, 10, 15, 21],
] as const;

interface Step {
  readonly round: number;
  readonly constant: number;
  /** Which of the block's sixteen words. */
  readonly word: number;
  readonly turn: number;
  /** The indexes of the state words that act as a, b, c and d. */
  readonly roles: readonly [number, number, number, number];
}

const steps: readonly Step[] = constants.map((constant, at) => {
  const round = at >> 4;
  const word = ([at, 5 * at + 1, 3 * at + 5, 7 * at][round] ?? 0) & 15;
  const role = (which: number) => (which + 64 - at) & 3;
  const turn = turns[round]?.[at & 3] ?? 0;
  return { round, constant, word, turn, roles: [role(0), role(1), role(2), role(3)] };
});

// The parameter and first local of all three functions: the length and the offset.
const length = 0;
const position = 1;

const onwards = [
  ...[...get(position), ...i32(blockBytes), ...add, ...tee(position)],
  ...[...get(length), ...lessUnsigned, ...branchIf(0), ...end],
];

function advanceOne(): EncodedFunction {
  const [state, saved] = [2, 6];
  const four = [0, 1, 2, 3];
  const [and, or, xor, turnLeft] = [[0x71], [0x72], [0x73], [0x77]];
  const loadWord = (offset: number) => [0x28, 2, ...offsetOf(offset)];
  const storeWord = (offset: number) => [0x36, 2, ...offsetOf(offset)];
  const not = (local: number) => [...get(local), ...i32(-1), ...xor];
  const mix = (round: number, b: number, c: number, d: number): number[] => {
    if (round === 0) return [...get(c), ...get(d), ...xor, ...get(b), ...and, ...get(d), ...xor];
    // The halves share no bit, so they can be added, and one is computed before b is ready.
    if (round === 1) return [...not(d), ...get(c), ...and, ...get(d), ...get(b), ...and, ...add];
    if (round === 2) return [...get(c), ...get(d), ...xor, ...get(b), ...xor];
    return [...not(d), ...get(b), ...or, ...get(c), ...xor];
  };
  const step = ({ round, constant, word, turn, roles }: Step) => {
    const [a, b, c, d] = roles.map((role) => state + role) as [number, number, number, number];
    return [
      ...[...get(a), ...i32(constant | 0), ...add],
      ...[...get(position), ...loadWord(dataAt + word * 4), ...add],
      ...[...mix(round, b, c, d), ...add, ...i32(turn), ...turnLeft, ...get(b), ...add, ...set(a)],
    ];
  };
  const body = [
    ...wasmList([[9, wasmType.i32]]),
    ...forEach(four, (at) => [...i32(0), ...loadWord(at * 16), ...set(state + at)]),
    ...loop,
    ...forEach(four, (at) => [...get(state + at), ...set(saved + at)]),
    ...forEach(steps, step),
    ...forEach(four, (at) => [...get(state + at), ...get(saved + at), ...add, ...set(state + at)]),
    ...onwards,
    ...forEach(four, (at) => [...i32(0), ...get(state + at), ...storeWord(at * 16)]),
    ...end,
  ];
  return { name: 'advance1', parameters: 1, body };
}

function offsetOf(offset: number): number[] {
  return offset < 128 ? [offset] : [(offset & 127) | 128, offset >> 7];
}

const vector = {
  constant: (word: number) => {
    const bytes = [word & 255, (word >>> 8) & 255, (word >>> 16) & 255, word >>> 24];
    return wasmVector(0x0c, ...bytes, ...bytes, ...bytes, ...bytes);
  },
  add: wasmVector(0xae),
  not: wasmVector(0x4d),
  and: wasmVector(0x4e),
  or: wasmVector(0x50),
  xor: wasmVector(0x51),
  /** Bits of the first where the third has ones, else of the second. */
  select: wasmVector(0x52),
  shiftLeft: wasmVector(0xab),
  shiftRight: wasmVector(0xad),
  /** Four words out of the eight of two vectors. */
  pick: (...words: readonly number[]) =>
    wasmVector(0x0d, ...words.flatMap((word) => [0, 1, 2, 3].map((byte) => word * 4 + byte))),
};

/** Interleaves `sets` vectors of four streams each. */
function advanceVectors(sets: number): EncodedFunction {
  const all = Array.from({ length: sets }, (_, at) => at);
  const four = [0, 1, 2, 3];
  const perSet = 24;
  const [state, saved, word] = [2, 6, 10].map((from) => (one: number, at: number) => {
    return from + one * perSet + at;
  }) as [Local, Local, Local];
  const loose = 2 + sets * perSet;
  const step = (one: number, { round, constant, word: which, turn, roles }: Step) => {
    const [a, b, c, d] = roles.map((role) => state(one, role)) as [number, number, number, number];
    const sum = [...get(a), ...vector.constant(constant), ...get(word(one, which))];
    return [
      ...[...sum, ...vector.add, ...vector.add, ...mixVectors(round, b, c, d), ...vector.add],
      ...[...tee(loose), ...i32(turn), ...vector.shiftLeft],
      ...[...get(loose), ...i32(32 - turn), ...vector.shiftRight, ...vector.or],
      ...[...get(b), ...vector.add, ...set(a)],
    ];
  };
  const body = [
    ...wasmList([
      [1, wasmType.i32],
      [sets * perSet + 4, wasmType.v128],
    ]),
    ...forEach(all, (one) =>
      forEach(four, (at) => [...i32(0), ...load((one * 4 + at) * 16), ...set(state(one, at))]),
    ),
    ...loop,
    ...forEach(all, (one) => [
      ...forEach(four, (quarter) =>
        loadTurned({
          from: dataAt + one * lanesInVector * laneStride + quarter * 16,
          to: four.map((at) => word(one, quarter * 4 + at)),
          loose,
        }),
      ),
      ...forEach(four, (at) => [...get(state(one, at)), ...set(saved(one, at))]),
    ]),
    ...forEach(steps, (each) => forEach(all, (one) => step(one, each))),
    ...forEach(all, (one) =>
      forEach(four, (at) => [
        ...[...get(state(one, at)), ...get(saved(one, at)), ...vector.add, ...set(state(one, at))],
      ]),
    ),
    ...onwards,
    ...forEach(all, (one) =>
      forEach(four, (at) => [...i32(0), ...get(state(one, at)), ...store((one * 4 + at) * 16)]),
    ),
    ...end,
  ];
  return { name: `advance${sets * lanesInVector}`, parameters: 1, body };
}

type Local = (one: number, at: number) => number;

function mixVectors(round: number, b: number, c: number, d: number): number[] {
  if (round === 0) return [...get(c), ...get(d), ...get(b), ...vector.select];
  if (round === 1) return [...get(b), ...get(c), ...get(d), ...vector.select];
  if (round === 2) return [...get(b), ...get(c), ...vector.xor, ...get(d), ...vector.xor];
  return [...get(c), ...get(b), ...get(d), ...vector.not, ...vector.or, ...vector.xor];
}

interface Turned {
  readonly from: number;
  readonly to: readonly number[];
  /** The first of four temporary locals. */
  readonly loose: number;
}

/** Transposes four words of four streams: from one vector per stream to one per word. */
function loadTurned({ from, to, loose }: Turned): number[] {
  const [first = 0, second = 0, third = 0, fourth = 0] = to;
  const row = (lane: number) => [...get(position), ...load(from + lane * laneStride)];
  const pick = (one: number, other: number, words: readonly number[], target: number) => [
    ...[...get(one), ...get(other), ...vector.pick(...words), ...set(target)],
  ];
  const [low, high] = [
    [0, 4, 1, 5],
    [2, 6, 3, 7],
  ] as const;
  return [
    ...forEach([0, 1, 2, 3], (lane) => [...row(lane), ...set(to[lane] ?? 0)]),
    ...pick(first, second, low, loose),
    ...pick(first, second, high, loose + 1),
    ...pick(third, fourth, low, loose + 2),
    ...pick(third, fourth, high, loose + 3),
    ...pick(loose, loose + 2, [0, 1, 4, 5], first),
    ...pick(loose, loose + 2, [2, 3, 6, 7], second),
    ...pick(loose + 1, loose + 3, [0, 1, 4, 5], third),
    ...pick(loose + 1, loose + 3, [2, 3, 6, 7], fourth),
  ];
}
