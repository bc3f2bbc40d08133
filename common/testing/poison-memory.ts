/** Runs before every test file, so that any use of pooled memory after its return shows as wrong data. */
import { alignedPool } from '../memory/aligned-pool.ts';

alignedPool.poisons = true;
