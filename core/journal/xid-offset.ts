/**
 * PostgreSQL restarts transaction IDs when a dump is loaded into a new server. An offset keeps new
 * events after the restored events, and readers' cursors valid.
 */
import { type Kysely, sql } from 'kysely';
import { isPostgres } from '#core/state';

const offset = sql`(select coalesce(max(amount), 0) from event_xid_offset)`;

export const currentXid = sql<number>`pg_current_xact_id()::text::bigint + ${offset}`;

/** For SQLite, where the transaction ID is 0 unless the events were copied from PostgreSQL. */
export const newestXid = sql<number>`(select coalesce(max(xid), 0) from event)`;

/** True if no running transaction can still add an earlier event. */
export const isFinal = sql<boolean>`xid < pg_snapshot_xmin(pg_current_snapshot())::text::bigint + ${offset}`;

/** Only an event from another server can have an ID that this server has not reached. */
export async function adjustXidOffset(db: Kysely<unknown>): Promise<void> {
  if (!isPostgres(db)) return;
  await sql`insert into event_xid_offset (amount) select max(xid) from event
    having max(xid) >= pg_snapshot_xmax(pg_current_snapshot())::text::bigint + ${offset}`.execute(
    db,
  );
}
