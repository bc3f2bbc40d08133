/** The native MD5. Processors without its instructions use the portable one. */
// @needs gcc libc6-dev
import { builtChecksums } from '../testing/built-checksums.ts';
import { portableMd5 } from './lanes.ts';
import { md5Contract } from './md5.contract.ts';

md5Contract((await builtChecksums()).md5 ?? portableMd5);
