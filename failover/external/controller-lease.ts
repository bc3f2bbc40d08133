/** The controller's lease: one row in the external database, timed by the database's clock. */
import { Failure } from '#common';
import type { SqlSession } from '../database/sql-session.ts';
import { leaseMs } from '../election/candidate.ts';

const expiry = `now() + interval '${leaseMs} milliseconds'`;
/** The second condition ends a lease that was renewed before the clock was set back. */
const isExpired = `expires_at <= now() or expires_at > ${expiry} + interval '1 minute'`;

export class ControllerLease {
  private readonly session: SqlSession;
  private readonly holder: string;
  private isCreated = false;

  constructor(session: SqlSession, holder: string) {
    this.session = session;
    this.holder = holder;
  }

  /** Renews this member's lease, or takes a lease that has expired. */
  async acquire(): Promise<boolean> {
    if (!this.isCreated)
      await this.session.query(
        `select pg_advisory_xact_lock(hashtext('controller_lease'));
         create table if not exists controller_lease as select 0 as term, '' as holder, now() as expires_at`,
      );
    this.isCreated = true;
    const rows = await this.session.query(
      `update controller_lease set holder = $1, expires_at = ${expiry} where holder = $1 or ${isExpired} returning term`,
      [this.holder],
    );
    return rows.length > 0;
  }

  async takeTerm(above: number): Promise<number> {
    const [row] = await this.session.query<{ term: number }>(
      'update controller_lease set term = greatest(term, $2) + 1 where holder = $1 returning term',
      [this.holder, above],
    );
    if (row !== undefined) return row.term;
    throw new Failure(
      'busy',
      'controller-deposed',
      'Another member holds the controller lease. Check pileus failover status',
    );
  }

  /** Transfers the lease. The caller must have resigned. */
  async pass(to: string): Promise<void> {
    await this.session.query(
      `update controller_lease set holder = $2, expires_at = ${expiry} where holder = $1`,
      [this.holder, to],
    );
  }
}
