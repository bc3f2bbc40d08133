/** Randomness: the system's generator for keys and IDs, and a seeded one for tests. */
import { type KeyObject, randomBytes } from 'node:crypto';

export interface Random {
  bytes(count: number): Buffer;
  /** A whole number in [0, below); `below` at most 2^32. */
  below(below: number): number;
  /** A fraction in [0, 1). */
  unit(): number;
  /** Replaces OpenSSL's generator of P-256 keys. Only a simulated machine has it. */
  keyPair?(): { publicKey: KeyObject; privateKey: KeyObject };
}

export function randomHex(random: Random, bytes: number): string {
  if (random !== systemRandom || bytes > pooledBytesMax) return random.bytes(bytes).toString('hex');
  // Every request takes two ids, so these are read from the pool without a copy.
  const start = reserve(bytes);
  return pool.toString('hex', start, start + bytes);
}

/** In base64url. It never starts with a hyphen, which a command would read as an option. */
export function randomSecret(random: Random, bytes: number): string {
  return random.bytes(bytes).toString('base64url').replace(/^-/, '_');
}

export function randomUuid(random: Random): string {
  const raw = random.bytes(16);
  raw.writeUInt8((raw.readUInt8(6) & 0x0f) | 0x40, 6);
  raw.writeUInt8((raw.readUInt8(8) & 0x3f) | 0x80, 8);
  const hex = raw.toString('hex');
  const parts = [
    hex.slice(0, 8),
    hex.slice(8, 12),
    hex.slice(12, 16),
    hex.slice(16, 20),
    hex.slice(20),
  ];
  return parts.join('-');
}

const poolBytes = 8192;
const pooledBytesMax = poolBytes / 4;
let pool = Buffer.alloc(0);
let poolUsed = 0;

// One system call serves hundreds of IDs. A 16-byte `randomBytes` would dominate the cost.
function reserve(count: number): number {
  if (poolUsed + count > pool.length) {
    pool = randomBytes(poolBytes);
    poolUsed = 0;
  }
  poolUsed += count;
  return poolUsed - count;
}

function fromPool(count: number): Buffer {
  if (count > pooledBytesMax) return randomBytes(count);
  const start = reserve(count);
  return Buffer.from(pool.subarray(start, start + count));
}

export const systemRandom: Random = {
  bytes: fromPool,
  below: (below) => Math.floor((fromPool(6).readUIntBE(0, 6) / 2 ** 48) * below),
  unit: () => fromPool(6).readUIntBE(0, 6) / 2 ** 48,
};

const seedStep = 0x6d2b79f5;

function mix(state: number): number {
  let mixed = Math.imul(state ^ (state >>> 15), state | 1);
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
  return mixed ^ (mixed >>> 14);
}

/** Tommy Ettinger's mulberry32, with the same sequence on all machines. Not for secrets. */
export function seededRandom(seed: number): Random {
  // Signed, because V8 would allocate a heap number for each state of 2^31 or more.
  let state = seed | 0;
  const next = (): number => {
    state = (state + seedStep) | 0;
    return mix(state) >>> 0;
  };
  return {
    bytes: (count) => {
      const bytes = Buffer.allocUnsafe(count);
      // A local variable stays in a register.
      let local = state;
      for (let at = 0; at < count; at++) {
        local = (local + seedStep) | 0;
        bytes[at] = mix(local);
      }
      state = local;
      return bytes;
    },
    below: (below) => Math.floor((next() / 2 ** 32) * below),
    unit: () => next() / 2 ** 32,
  };
}
