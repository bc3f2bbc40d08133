import { describe, expect, it } from 'vitest';
import { isFailure, MemoryDisk, seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { AtRestCipher, ensureEncryptionKey } from './at-rest-cipher.ts';

const codeOf = (work: () => unknown): string => {
  try {
    work();
  } catch (error) {
    return isFailure(error) ? error.code : String(error);
  }
  return 'no failure';
};

describe('encrypted secrets', () => {
  const random = seededRandom(7);
  const sealer = new AtRestCipher(random.bytes(32), random);

  it('decrypt only for their purpose, and only if unmodified', () => {
    const sealed = sealer.seal('credential a', 'sesame');
    expect(sealed).not.toContain('sesame');
    expect(sealer.open('credential a', sealed)).toBe('sesame');
    expect(codeOf(() => sealer.open('credential b', sealed))).toBe('sealed-secret-damaged');
    const other = new AtRestCipher(random.bytes(32), random);
    expect(codeOf(() => other.open('credential a', sealed))).toBe('sealed-secret-damaged');
    for (let at = 0; at < sealed.length; at++) {
      const flipped = sealed.slice(0, at) + (sealed[at] === 'A' ? 'B' : 'A') + sealed.slice(at + 1);
      const opened = codeOf(() => sealer.open('credential a', flipped));
      // The last base64 character has unused bits.
      if (at < sealed.length - 1) expect(opened).toBe('sealed-secret-damaged');
    }
  });

  it('use one key file, which is never replaced', async () => {
    const disk = new MemoryDisk();
    const key = await ensureEncryptionKey(disk, '/keys/sealing.key', random);
    expect(await ensureEncryptionKey(disk, '/keys/sealing.key', random)).toEqual(key);
    const file = await disk.open('/keys/sealing.key', 'write');
    await file.truncate(31);
    await file.close();
    await expect(ensureEncryptionKey(disk, '/keys/sealing.key', random)).rejects.toThrow(
      withCode('sealing-key-damaged'),
    );
  });
});
