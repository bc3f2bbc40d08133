/**
 * HighwayHash with 256 bits, which MinIO stores before each block. A state is four lanes of 64
 * bits, and is kept as eight 32-bit words, low word first, because `bigint` is far slower.
 */

const wordsOf = (hex: string): Uint32Array => {
  const bytes = Buffer.from(hex, 'hex');
  return Uint32Array.from({ length: 8 }, (_, at) => bytes.readUInt32LE(4 * at));
};
const lanesOf = (...lanes: bigint[]): Uint32Array =>
  Uint32Array.from(lanes.flatMap((lane) => [Number(lane & 0xffff_ffffn), Number(lane >> 32n)]));

/** The same in every MinIO. */
const key = wordsOf('4be734fa8e238acd263e83e6bb968552040f935da39f441497e09d1322de36a0');
const firstMul0 = lanesOf(
  ...[0xdbe6d5d5fe4cce2fn, 0xa4093822299f31d0n, 0x13198a2e03707344n, 0x243f6a8885a308d3n],
);
const firstMul1 = lanesOf(
  ...[0x3bd39e10cb0ef593n, 0xc0acf169b5f18a8cn, 0xbe5466cf34e90c6cn, 0x452821e638d01377n],
);

interface State {
  readonly v0: Uint32Array;
  readonly v1: Uint32Array;
  readonly mul0: Uint32Array;
  readonly mul1: Uint32Array;
}

const word = (words: Uint32Array, at: number): number => words[at] ?? 0;

export function highwayHash(data: Buffer): Buffer {
  const state: State = {
    v0: firstMul0.map((one, at) => one ^ word(key, at)),
    v1: firstMul1.map((one, at) => one ^ word(key, at ^ 1)),
    mul0: firstMul0.slice(),
    mul1: firstMul1.slice(),
  };
  const packet = new Uint32Array(8);
  const absorb = (bytes: Buffer, start: number) => {
    for (let at = 0; at < 8; at++) packet[at] = bytes.readUInt32LE(start + 4 * at);
    update(state, packet);
  };
  const whole = data.length - (data.length % 32);
  for (let start = 0; start < whole; start += 32) absorb(data, start);
  if (whole < data.length) absorb(lastPacket(state, data.subarray(whole)), 0);
  // The lanes change places in pairs, and each has its halves swapped.
  for (let round = 0; round < 10; round++)
    update(
      state,
      state.v0.map((_, at) => word(state.v0, at ^ 5)),
    );
  return Buffer.concat([reduce(state, 0), reduce(state, 4)]);
}

function update({ v0, v1, mul0, mul1 }: State, packet: Uint32Array): void {
  for (let at = 0; at < 8; at += 2) {
    add(v1, at, word(mul0, at) + word(packet, at), word(mul0, at + 1) + word(packet, at + 1));
    xorProduct(mul0, at, word(v1, at), word(v0, at + 1));
    add(v0, at, word(mul1, at), word(mul1, at + 1));
    xorProduct(mul1, at, word(v0, at), word(v1, at + 1));
  }
  for (let at = 0; at < 8; at += 4) addShuffled(v0, v1, at);
  for (let at = 0; at < 8; at += 4) addShuffled(v1, v0, at);
}

function add(lanes: Uint32Array, at: number, low: number, high: number): void {
  const sum = word(lanes, at) + low;
  lanes[at] = sum;
  lanes[at + 1] = word(lanes, at + 1) + high + Math.floor(sum / 2 ** 32);
}

function xorProduct(lanes: Uint32Array, at: number, a: number, b: number): void {
  const middle = (a >>> 16) * b + Math.floor(((a & 0xffff) * b) / 2 ** 16);
  lanes[at] = word(lanes, at) ^ Math.imul(a, b);
  lanes[at + 1] = word(lanes, at + 1) ^ Math.floor(middle / 2 ** 16);
}

/** Adds the 16 bytes of two lanes in the order 3 12 2 5, 14 1 15 0, 11 4 10 13, 9 6 8 7. */
function addShuffled(to: Uint32Array, from: Uint32Array, at: number): void {
  const byte = (n: number) => (word(from, at + (n >> 2)) >>> (8 * (n & 3))) & 0xff;
  const join = (a: number, b: number, c: number, d: number) =>
    (byte(a) | (byte(b) << 8) | (byte(c) << 16) | (byte(d) << 24)) >>> 0;
  add(to, at, join(3, 12, 2, 5), join(14, 1, 15, 0));
  add(to, at + 2, join(11, 4, 10, 13), join(9, 6, 8, 7));
}

/** Mixes the length of the last 1 to 31 bytes into the state, and pads them. */
function lastPacket({ v0, v1 }: State, rest: Buffer): Buffer {
  const { length } = rest;
  for (let at = 0; at < 8; at += 2) add(v0, at, length, length);
  v1.set(v1.map((one) => (one << length) | (one >>> (32 - length))));
  const packet = Buffer.alloc(32);
  const [aligned, odd] = [length & ~3, length & 3];
  rest.copy(packet, 0, 0, aligned);
  if (length >= 16) rest.copy(packet, 28, length - 4);
  else if (odd > 0)
    packet.set(
      [0, odd >> 1, odd - 1].map((at) => rest.readUInt8(aligned + at)),
      16,
    );
  return packet;
}

/** Half of the hash, from two lanes of each part of the state. */
function reduce({ v0, v1, mul0, mul1 }: State, start: number): Buffer {
  const lane = (words: Uint32Array, at: number) =>
    BigInt(word(words, at)) + (BigInt(word(words, at + 1)) << 32n);
  const sum = (a: Uint32Array, b: Uint32Array, at: number) =>
    BigInt.asUintN(64, lane(a, at) + lane(b, at));
  const pair = (a: Uint32Array, b: Uint32Array) => sum(a, b, start) | (sum(a, b, start + 2) << 64n);
  const upper = BigInt.asUintN(126, pair(v1, mul1));
  const result = pair(v0, mul0) ^ (upper << 1n) ^ (upper << 2n);
  const bytes = Buffer.alloc(16);
  bytes.writeBigUInt64LE(BigInt.asUintN(64, result));
  bytes.writeBigUInt64LE(result >> 64n, 8);
  return bytes;
}
