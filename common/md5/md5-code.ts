/** The interface of a multi-buffer MD5, and the self-test that it must pass before use. */
import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';

export const blockBytes = 64;

export interface Lane {
  /** The words a, b, c and d. */
  readonly state: Int32Array;
  /** Returns exactly the next `bytes`, without consuming them. */
  peek(bytes: number): readonly Uint8Array[];
}

export interface Md5Code {
  readonly name: string;
  readonly lanesMax: number;
  /** With fewer lanes, hashing each separately is cheaper. */
  readonly lanesMin: number;
  /** A single lane is about as fast as OpenSSL. */
  readonly isFastAlone: boolean;
  /** Updates each lane's state. `bytes` is a multiple of 64, and each lane has as many. */
  advance(lanes: readonly Lane[], bytes: number): void;
}

export const initialMd5State = (): Int32Array =>
  Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476);

/** The last one or two blocks, with the padding and the length (RFC 1321, 3.1 and 3.2). */
export function finalBlocksOf(rest: Buffer, size: number): Buffer {
  const length = rest.length + 9 > blockBytes ? 2 * blockBytes : blockBytes;
  const end = Buffer.allocUnsafe(length).fill(0);
  rest.copy(end);
  end[rest.length] = 0x80;
  end.writeUInt32LE((size * 8) % 2 ** 32, length - 8);
  end.writeUInt32LE(Math.floor(size / 2 ** 29), length - 4);
  return end;
}

export function hexOf(state: Int32Array): string {
  const sum = Buffer.allocUnsafe(16);
  for (let word = 0; word < 4; word++) sum.writeInt32LE(state[word] ?? 0, 4 * word);
  return sum.toString('hex');
}

/** Compares one lane, half of them and all with OpenSSL, each with different chunking. */
export function passesMd5SelfTest(code: Md5Code): boolean {
  const size = 8 * blockBytes;
  return [1, code.lanesMax / 2, code.lanesMax].every((count) => {
    const lanes = Array.from({ length: count }, (_, at) => {
      const body = Buffer.alloc(size, `lane ${at} of the self-test`);
      const cut = 1 + 31 * at;
      const pieces = [
        body.subarray(0, cut),
        body.subarray(cut),
        finalBlocksOf(Buffer.alloc(0), size),
      ];
      return { body, state: initialMd5State(), peek: () => pieces };
    });
    code.advance(lanes, size + blockBytes);
    return lanes.every(({ body, state }) => hexOf(state) === hash('md5', body));
  });
}
