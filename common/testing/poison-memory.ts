/** Runs before every test file, so that a use of returned pool memory shows as wrong data. */
import { alignedPool } from '../memory/aligned-pool.ts';

alignedPool.poisons = true;
