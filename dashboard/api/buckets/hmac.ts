/**
 * HMAC with SHA-256 (RFC 2104, FIPS 180-4), for links. Browsers keep their own from pages that came over plain HTTP, which a cloud at home is
 * reached by. Only short texts are signed.
 */
const blockBytes = 64;

const primes: readonly number[] = Array.from({ length: 312 }, (_, n) => n).filter(
  (n) => n > 1 && Array.from({ length: n }, (_, d) => d).every((d) => d < 2 || n % d !== 0),
);
/** The first 32 bits behind the point. */
const fraction = (value: number): number => Math.floor((value - Math.floor(value)) * 2 ** 32);
const constants = primes.slice(0, 64).map((prime) => fraction(Math.cbrt(prime)));
const beginning = primes.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));

const turn = (word: number, bits: number): number => (word >>> bits) | (word << (32 - bits));

export function sha256(message: Uint8Array): Uint8Array {
  const length = Math.ceil((message.length + 9) / blockBytes) * blockBytes;
  const padded = new Uint8Array(length);
  padded.set(message);
  padded[message.length] = 0x80;
  const view = new DataView(padded.buffer);
  view.setUint32(length - 4, message.length * 8);
  let state = beginning;
  for (let at = 0; at < length; at += blockBytes) {
    const words = Array.from({ length: 16 }, (_, n) => view.getUint32(at + 4 * n));
    state = mix(state, words);
  }
  const result = new DataView(new ArrayBuffer(32));
  for (const [n, word] of state.entries()) result.setUint32(4 * n, word);
  return new Uint8Array(result.buffer);
}

function mix(state: readonly number[], words: number[]): number[] {
  const word = (n: number): number => words[n] ?? 0;
  for (let n = 16; n < 64; n++) {
    const [a, b] = [word(n - 15), word(n - 2)];
    const first = turn(a, 7) ^ turn(a, 18) ^ (a >>> 3);
    const second = turn(b, 17) ^ turn(b, 19) ^ (b >>> 10);
    words.push((word(n - 16) + first + word(n - 7) + second) >>> 0);
  }
  let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state;
  for (const [n, constant] of constants.entries()) {
    const one = turn(e, 6) ^ turn(e, 11) ^ turn(e, 25);
    const first = h + one + ((e & f) ^ (~e & g)) + constant + word(n);
    const two = turn(a, 2) ^ turn(a, 13) ^ turn(a, 22);
    const second = two + ((a & b) ^ (a & c) ^ (b & c));
    [h, g, f, e, d, c, b, a] = [g, f, e, (d + first) >>> 0, c, b, a, (first + second) >>> 0];
  }
  return [a, b, c, d, e, f, g, h].map((value, n) => (value + (state[n] ?? 0)) >>> 0);
}

/** In hex. */
export function hmac(key: string, text: string): string {
  const bytes = new TextEncoder();
  const whole = bytes.encode(key);
  const padded = new Uint8Array(blockBytes);
  padded.set(whole.length > blockBytes ? sha256(whole) : whole);
  const inner = sha256(new Uint8Array([...padded.map((b) => b ^ 0x36), ...bytes.encode(text)]));
  const outer = sha256(new Uint8Array([...padded.map((b) => b ^ 0x5c), ...inner]));
  return [...outer].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}
