/**
 * Runs in place the pure functions that Node.js would give to its thread pool, where two of them
 * end in any order. They use nothing of a machine, and libraries call most of them. Import this
 * before the product, which keeps references to some.
 */
import crypto, { type BinaryLike, KeyObject, type ScryptOptions } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import zlib from 'node:zlib';
import { signRepeatably } from './machine/keys.ts';

type Algorithm = string | { readonly name: string };
type Bytes = ArrayBuffer | Uint8Array;
type Key = crypto.webcrypto.CryptoKey;
type Done = (error: null, result: Buffer) => void;

const nameOf = (algorithm: Algorithm) =>
  typeof algorithm === 'string' ? algorithm : algorithm.name;
const copyOf = (bytes: Bytes) => new Uint8Array(bytes);

function ecdsaKeyOf(algorithm: Algorithm, key: Key): KeyObject {
  if (nameOf(algorithm) !== 'ECDSA')
    throw new TypeError(`The simulator has no ${nameOf(algorithm)} signatures`);
  // Signing needs the secret, and Node.js warns if the key is not extractable (DEP0204).
  const { noDeprecation = false } = process;
  process.noDeprecation = true;
  const opened = KeyObject.from(key);
  process.noDeprecation = noDeprecation;
  return opened;
}

Object.assign(crypto.subtle, {
  digest: async (algorithm: Algorithm, data: Bytes) =>
    copyOf(crypto.hash(nameOf(algorithm), copyOf(data), 'buffer')).buffer,
  sign: async (algorithm: Algorithm, key: Key, data: Bytes) =>
    copyOf(signRepeatably(ecdsaKeyOf(algorithm, key), copyOf(data))).buffer,
  verify: async (algorithm: Algorithm, key: Key, signature: Bytes, data: Bytes) => {
    const verifier = { key: ecdsaKeyOf(algorithm, key), dsaEncoding: 'ieee-p1363' } as const;
    return crypto.verify('sha256', copyOf(data), verifier, copyOf(signature));
  },
});
Object.assign(crypto, {
  scrypt: (secret: BinaryLike, salt: BinaryLike, bytes: number, cost: ScryptOptions, done: Done) =>
    process.nextTick(done, null, crypto.scryptSync(secret, salt, bytes, cost)),
});
for (const name of ['gzip', 'zstdCompress'] as const)
  Object.defineProperty(zlib, name, {
    value: (data: Buffer, ...rest: [Done] | [options: object, Done]) =>
      process.nextTick(rest.length === 1 ? rest[0] : rest[1], null, zlib[`${name}Sync`](data)),
  });
syncBuiltinESMExports();
