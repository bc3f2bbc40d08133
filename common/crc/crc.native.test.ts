/** The CRCs of ISA-L, and those that are compiled on this machine. */
// @needs checksums gcc libc6-dev
import { crc32c } from '@node-rs/crc32';
import { expect, test } from 'vitest';
import { feature } from '../native/native-checksums.ts';
import { seededRandom } from '../random.ts';
import { builtChecksums } from '../testing/built-checksums.ts';
import { crcContract } from './crc.contract.ts';
import { findIsal } from './isal.ts';

crcContract('ISA-L', findIsal());

const data = Buffer.from(seededRandom(1).bytes(10 * 65_536));

for (const { crcs, blockCrcs } of [await builtChecksums(), await builtChecksums(feature.clmul)]) {
  if (crcs === undefined) continue;
  crcContract(crcs.name, { crc32c: crcs, crc64: crcs });
  test.each([0, 1, 65_536, 262_143, 262_144, 262_145, 600_000])(
    `${crcs.name} checksums each block of %i unaligned bytes`,
    (length) => {
      const bytes = data.subarray(3, 3 + length);
      const expected = Uint32Array.from({ length: Math.ceil(length / 65_536) }, (_, block) =>
        crc32c(bytes.subarray(block * 65_536, (block + 1) * 65_536)),
      );
      expect(blockCrcs?.(bytes)).toEqual(Buffer.from(expected.buffer));
    },
  );
}
