/** S3's additional checksums, computed incrementally. */
import { createHash } from 'node:crypto';
import { crc32 } from '@node-rs/crc32';
import type { IHasher } from 'hash-wasm';
import { Crc64Nvme, crc32c } from '#common';

export const checksumAlgorithms = [
  ...(['crc32', 'crc32c', 'crc64nvme', 'sha1', 'sha256'] as const),
  ...(['sha512', 'md5', 'xxhash64', 'xxhash3', 'xxhash128'] as const),
] as const;
export type ChecksumAlgorithm = (typeof checksumAlgorithms)[number];

export const checksumBytes: Readonly<Record<ChecksumAlgorithm, number>> = {
  crc32: 4,
  crc32c: 4,
  crc64nvme: 8,
  sha1: 20,
  sha256: 32,
  sha512: 64,
  md5: 16,
  xxhash64: 8,
  xxhash3: 8,
  xxhash128: 16,
};

export interface RunningChecksum {
  update(data: Buffer): void;
  digest(): Buffer;
}

export function isChecksumAlgorithm(word: string): word is ChecksumAlgorithm {
  return checksumAlgorithms.some((name) => name === word);
}

export function fallbackAlgorithm(setting: 'crc64nvme' | 'none'): ChecksumAlgorithm | undefined {
  return setting === 'none' ? undefined : setting;
}

export type StartChecksum = () => RunningChecksum;

export async function startChecksum(algorithm: ChecksumAlgorithm): Promise<RunningChecksum> {
  return (await loadChecksum(algorithm))();
}

/** Loads the algorithm's engine. The returned function starts a checksum synchronously. */
export async function loadChecksum(algorithm: ChecksumAlgorithm): Promise<StartChecksum> {
  switch (algorithm) {
    case 'crc32':
      return () => runningCrc((data, state) => crc32(data, state));
    case 'crc32c':
      return () => runningCrc((data, state) => crc32c(data, state));
    case 'crc64nvme':
      return () => new Crc64Nvme();
    case 'sha1':
    case 'sha256':
    case 'sha512':
    case 'md5':
      return () => {
        const digest = createHash(algorithm);
        return { update: (data) => void digest.update(data), digest: () => digest.digest() };
      };
    default: {
      const engine = await engineOf(algorithm);
      return () => runningShared(engine);
    }
  }
}

function runningCrc(step: (data: Buffer, state: number) => number): RunningChecksum {
  let state = 0;
  return {
    update: (data) => {
      state = step(data, state);
    },
    digest: () => {
      const out = Buffer.alloc(4);
      out.writeUInt32BE(state >>> 0);
      return out;
    },
  };
}

const factories = {
  xxhash64: async () => (await import('hash-wasm')).createXXHash64(),
  xxhash3: async () => (await import('hash-wasm')).createXXHash3(),
  xxhash128: async () => (await import('hash-wasm')).createXXHash128(),
} as const;

type EngineName = keyof typeof factories;

interface Held {
  state: Uint8Array | undefined;
}

interface Engine {
  readonly hasher: IHasher;
  held: Held | undefined;
}

const engines = new Map<EngineName, Promise<Engine>>();

function engineOf(name: EngineName): Promise<Engine> {
  const known = engines.get(name);
  if (known !== undefined) return known;
  const created = factories[name]().then((hasher): Engine => ({ hasher, held: undefined }));
  engines.set(name, created);
  return created;
}

/** Bodies share one engine. Its state is swapped lazily, since that costs as much as 2 KiB. */
function runningShared(engine: Engine): RunningChecksum {
  const { hasher } = engine;
  const own: Held = { state: undefined };
  let digest: Buffer | undefined;
  const hold = () => {
    if (engine.held === own) return;
    if (engine.held !== undefined) engine.held.state = hasher.save();
    engine.held = own;
    if (own.state === undefined) hasher.init();
    else hasher.load(own.state);
  };
  return {
    update: (data) => {
      hold();
      hasher.update(data);
    },
    digest: () => {
      if (digest !== undefined) return digest;
      hold();
      engine.held = undefined;
      digest = Buffer.from(hasher.digest('hex'), 'hex');
      return digest;
    },
  };
}
