/** The CRCs of ISA-L, and those that are compiled on this machine. */
// @needs checksums gcc libc6-dev
import { feature } from '../native/native-checksums.ts';
import { builtChecksums } from '../testing/built-checksums.ts';
import { crcContract } from './crc.contract.ts';
import { findIsal } from './isal.ts';

crcContract('ISA-L', findIsal());

for (const { crcs } of [await builtChecksums(), await builtChecksums(feature.clmul)])
  if (crcs !== undefined) crcContract(crcs.name, { crc32c: crcs, crc64: crcs });
