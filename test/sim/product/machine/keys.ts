/** P-256 keys and signatures that follow from the seed, and not from OpenSSL's generator. */
import {
  createECDH,
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
} from 'node:crypto';
import type { Random } from '#common';

/** The order of the curve's base point (SEC 2, section 2.4.2). */
const order = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

const numberOf = (bytes: Buffer): bigint => BigInt(`0x${bytes.toString('hex')}`);
const bytesOf = (number: bigint): Buffer =>
  Buffer.from(number.toString(16).padStart(64, '0'), 'hex');
const scalarOf = (bytes: Buffer): bigint => 1n + (numberOf(bytes) % (order - 1n));

function pointOf(scalar: bigint): { x: Buffer; y: Buffer } {
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(bytesOf(scalar));
  const point = curve.getPublicKey();
  return { x: point.subarray(1, 33), y: point.subarray(33) };
}

export function seededKeyPair(random: Random): { publicKey: KeyObject; privateKey: KeyObject } {
  const secret = scalarOf(random.bytes(32));
  const { x, y } = pointOf(secret);
  const text = (bytes: Buffer) => bytes.toString('base64url');
  const key = { kty: 'EC', crv: 'P-256', d: text(bytesOf(secret)), x: text(x), y: text(y) };
  const privateKey = createPrivateKey({ key, format: 'jwk' });
  return { privateKey, publicKey: createPublicKey(privateKey) };
}

/** ECDSA with SHA-256, as `r` and `s`. The nonce is a hash of the key and the data. */
export function signRepeatably(key: KeyObject, data: Uint8Array): Buffer {
  const secret = Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url');
  const digest = createHash('sha256').update(data).digest();
  const nonce = scalarOf(createHmac('sha256', secret).update(digest).digest());
  const r = numberOf(pointOf(nonce).x) % order;
  const s = (inverseOf(nonce) * (numberOf(digest) + r * numberOf(secret))) % order;
  return Buffer.concat([bytesOf(r), bytesOf(s)]);
}

/** By Fermat's little theorem. */
function inverseOf(number: bigint): bigint {
  let inverse = 1n;
  for (let [power, bits] = [number, order - 2n]; bits > 0n; bits >>= 1n) {
    if ((bits & 1n) === 1n) inverse = (inverse * power) % order;
    power = (power * power) % order;
  }
  return inverse;
}
