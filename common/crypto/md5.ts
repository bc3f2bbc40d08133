/**
 * The MD5 of a body, which is most of an upload's processor time. Node.js hashes only on the
 * calling thread, so `startOffloadedMd5` calls its OpenSSL through koffi, which can use libuv's
 * pool and reads the chunk in place.
 */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { promisify } from 'node:util';
import { giveBack, isLent, shareLoan } from '../lent-buffers.ts';
import { findKoffi } from '../system/koffi.ts';

export interface RunningMd5 {
  /** Await each call before the next, and before giving a lent chunk back. */
  update(chunk: Buffer): Promise<void>;
  /** Hex. */
  digest(): Promise<string>;
}

export function startMd5(): RunningMd5 {
  const md5 = createHash('md5');
  return { update: async (chunk) => void md5.update(chunk), digest: async () => md5.digest('hex') };
}

/** Waking another thread costs about as much as hashing 16 KiB. */
const offloadedBytesMin = 256 * 1024;
/** `sizeof(MD5_CTX)`. */
const contextBytes = 92;

/** Undefined before the first long body, and on a system for which koffi has no binary. */
let openssl: ReturnType<typeof findOpenssl>;
/** A thread receives bodies no faster than two other threads hash them. */
let spareThreads = Math.min(2, availableParallelism() - 1);

/**
 * Hashes each long chunk in another thread, while the caller receives the next chunk. That needs a
 * lent chunk, because only a loan keeps the memory from being freed meanwhile.
 */
export function startOffloadedMd5(): RunningMd5 {
  openssl ??= findOpenssl();
  if (openssl === undefined) return startMd5();
  const { init, update, updateInPool, final } = openssl;
  const context = Buffer.alloc(contextBytes);
  init(context);
  let hashing: Promise<void> | undefined;
  const offload = async (loan: Buffer): Promise<void> => {
    spareThreads -= 1;
    try {
      await updateInPool(context, loan, loan.length);
    } catch {
      // koffi has refused the call, because its queue, which calls to the disks share, is full.
      update(context, loan, loan.length);
    } finally {
      spareThreads += 1;
      giveBack(loan);
    }
  };
  return {
    async update(chunk) {
      await hashing;
      if (chunk.length >= offloadedBytesMin && spareThreads > 0 && isLent(chunk))
        hashing = offload(shareLoan(chunk));
      else update(context, chunk, chunk.length);
    },
    async digest() {
      await hashing;
      const sum = Buffer.alloc(16);
      final(sum, context);
      return sum.toString('hex');
    },
  };
}

function findOpenssl() {
  const library = findKoffi()?.load(null);
  if (library === undefined) return undefined;
  const update = library.func('int MD5_Update(void *context, const void *data, size_t bytes)');
  return {
    init: library.func('int MD5_Init(void *context)'),
    update,
    updateInPool: promisify<Buffer, Buffer, number, unknown>(update.async),
    final: library.func('int MD5_Final(void *sum, void *context)'),
  };
}
