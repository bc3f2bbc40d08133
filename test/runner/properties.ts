/**
 * Fixes the seed of property tests, so that a rare case does not fail an unrelated change. `pileus
 * test --seed N` tries other cases.
 */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.PILEUS_TEST_SEED ?? 1) });
