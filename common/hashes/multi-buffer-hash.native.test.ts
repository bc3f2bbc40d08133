/** The native hashes, as far as this processor has their instructions. */
// @needs gcc libc6-dev
import { feature } from '../native/native-checksums.ts';
import { builtChecksums } from '../testing/built-checksums.ts';
import { hashContract } from './multi-buffer-hash.contract.ts';
import { portableMd5 } from './portable-md5.ts';

hashContract((await builtChecksums(feature.avx2)).md5 ?? portableMd5);
const { md5, sha256 } = await builtChecksums(feature.avx2 | feature.avx512);
if (md5 && sha256) for (const code of [md5, sha256]) hashContract(code);
