/** The lines of `status` about a machine that waits for witnesses, or was rolled back. */
import { advice } from '../advice/advice.ts';
import type { ControlStatus } from '../status/status-parts.ts';
import type { Rollback } from './guard-store.ts';
import { folderSubject } from './position-ledger.ts';
import type { RollbackGuard } from './rollback-guard.ts';

type GuardFacts = Pick<RollbackGuard, 'wait' | 'hasLostVotes' | 'facts'>;

const shownUs = 7 * 86_400_000_000;

/** `machine` is undefined on a machine that is not a member. */
export function guardStatus(
  { wait, hasLostVotes, facts: { lastRollback } }: GuardFacts,
  { machine, nowUs }: { readonly machine: string | undefined; readonly nowUs: number },
): Partial<ControlStatus> {
  const faults: string[] = [];
  if (machine !== undefined && wait !== undefined) {
    const missing = wait.witnesses.join(', ');
    const seconds = Math.max(1, Math.ceil(wait.leftMs / 1000));
    faults.push(
      `member ${machine} has no vote and its devices are held, because only ${missing} can tell whether it was restored from a snapshot. It waits ${seconds} s more. Remedy: ${advice('trust-member', { machine, missing })}`,
    );
  }
  if (machine !== undefined && hasLostVotes)
    faults.push(
      `member ${machine} went back to an earlier state, and has no vote until it has learned from the others what it has lost. Remedy: ${advice('trust-member', { machine, missing: 'the members that are down' })}`,
    );
  if (lastRollback === undefined || Math.abs(nowUs - lastRollback.atUs) > shownUs)
    return { faults };
  const what = describe(lastRollback, machine);
  if (lastRollback.kept.length > 0) {
    const text = `${what}. Too few other replicas exist to refill ${lastRollback.kept.join(', ')}, so later writes may be lost and deleted objects may be back. Check the data that was changed since (docs/operator/snapshots.md)`;
    return { faults, problems: [text] };
  }
  if (!lastRollback.isLate) return { faults, repaired: [what] };
  const text = `${what}, after it had served. Until then, reads may have missed writes, and conditional writes and volumes may have overwritten them. Check the data that was changed since the snapshot (docs/operator/snapshots.md)`;
  return { faults, problems: [text] };
}

function describe({ atUs, witness, subjects }: Rollback, machine: string | undefined): string {
  const names = subjects.map((name) =>
    name === folderSubject ? 'the data folder' : `device ${name}`,
  );
  const where = machine === undefined ? '' : `on ${machine}, `;
  const time = new Date(atUs / 1000).toISOString().replace(/\.\d+Z/, 'Z');
  return `${where}${names.join(', ')} went back to an earlier state, as after the restore of a snapshot. That was noticed by ${witness ?? 'the data folder'} at ${time}`;
}
