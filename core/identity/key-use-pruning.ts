/**
 * Deletes the last-use records of access keys that no longer exist. Keys also end with their user
 * or project, and by changes in other regions, so the records are compared with the keys.
 */

import { type RunningJob, type StepOutcome, startJob } from '#common';
import type { IdentityCore, S3Keys } from './core.ts';
import { isLoginUse } from './login-uses.ts';
import { findByAccessKey } from './resources/credentials/credentials.ts';

const pageMax = 100;
const pace = { restRatio: 20, idleMs: 3_600_000 };

export function startKeyUsePruning(
  { db, clock, log, observers }: Pick<IdentityCore, 'db' | 'clock' | 'log' | 'observers'>,
  keys: Omit<S3Keys, 'findLastUseMs' | 'noteUse'>,
): RunningJob {
  const firstRoundMs = clock.monotonicMs() + pace.idleMs / 2;
  let after = '';
  const step = async (): Promise<StepOutcome> => {
    // While a cluster starts, its devices may have no quorum yet.
    if (clock.monotonicMs() < firstRoundMs) return 'idle';
    const { entries, more } = await keys.listUses({ after, limit: pageMax });
    for (const use of entries) {
      const isKeystoneKey =
        (await findByAccessKey(db, use.name)) !== undefined || (await isLoginUse(db, use.name));
      if (!isKeystoneKey && !(await keys.isIamKey(use.name))) await keys.deleteUse(use);
      after = use.name;
    }
    if (!more) after = '';
    return more ? 'busy' : 'idle';
  };
  return startJob({ name: 'key-use-pruning', step }, { clock, log, observers, ...pace });
}
