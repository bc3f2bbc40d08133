// @needs gcc libc6-dev
import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { giveBack, lendFor } from '#common/lent-buffers';
import { feature } from '#common/native/native-checksums';
import { builtChecksums } from '#common/testing/built-checksums';
import { PayloadHash } from './payload-hash.ts';

const { sha256 } = await builtChecksums(feature.all & ~feature.sha);

/** Each chunk is released at once, and overwritten when it returns to its pool. */
function send(body: Buffer, lent: Set<Buffer>): PayloadHash {
  const sum = new PayloadHash(body.length, sha256);
  const pool = { keep: (memory: Buffer) => void lent.delete(memory.fill(0)) };
  for (let at = 0; at < body.length; at += 70_001) {
    const memory = Buffer.from(body.subarray(at, at + 70_001));
    const chunk = lendFor(pool, memory, 0, memory.length);
    lent.add(memory);
    sum.update(chunk);
    giveBack(chunk);
  }
  return sum;
}

test('concurrent payloads get their own hashes, and their memory returns', async () => {
  const lent = new Set<Buffer>();
  const bodies = [0, 1, 65_535, 65_536, 300_000, 5_000_001].map((bytes) =>
    Buffer.alloc(bytes, `payload of ${bytes}`),
  );
  const digests = await Promise.all(bodies.map((body) => send(body, lent).digest()));
  expect(digests).toEqual(bodies.map((body) => hash('sha256', body)));
  expect(lent.size).toBe(0);
});

test('an abandoned payload returns its memory', () => {
  const lent = new Set<Buffer>();
  send(Buffer.alloc(300_000), lent).drop();
  expect(lent.size).toBe(0);
});
