/**
 * The audit trail. Records are written in batches without delaying requests, so a crash may lose
 * those of the last `auditFlushMs`. Records that cannot be stored go to the log.
 */
import type { Kysely } from 'kysely';
import type { AuditRecord } from '#cloud/api';
import { findRow, insertRows, type State } from '#cloud/state';
import {
  type Clock,
  isFailure,
  type Logger,
  type Random,
  randomUuid,
  reportFailure,
  reportSuccess,
  type Timer,
} from '#common';
import type { AuditRow, JournalTables } from './migrations.ts';
import type { JournalSettings } from './settings.ts';

export type { AuditRecord };

export interface AuditFilter {
  readonly userId?: string | undefined;
  readonly projectId?: string | undefined;
  readonly service?: string | undefined;
  readonly action?: string | undefined;
  readonly address?: string | undefined;
  readonly requestId?: string | undefined;
  readonly sinceUs?: number | undefined;
  readonly untilUs?: number | undefined;
  /** Selects failed (400 and above) or successful requests. */
  readonly failed?: boolean | undefined;
  readonly marker?: string | undefined;
  readonly limit: number;
}

export interface AuditOptions {
  readonly state: State;
  readonly settings: JournalSettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Rows per statement: SQLite allows at most 32,766 parameters. */
const groupMax = 500;

export class AuditTrail {
  private readonly options: AuditOptions;
  private readonly db: Kysely<JournalTables>;
  private waiting: AuditRow[] = [];
  private timer: Timer | undefined;
  private writing: Promise<void> = Promise.resolve();

  constructor(options: AuditOptions) {
    this.options = options;
    this.db = options.state.db.$extendTables<JournalTables>();
  }

  record(record: AuditRecord): void {
    const { settings, clock, log } = this.options;
    if (this.waiting.length >= settings.auditWaitingMax) {
      log.warn(record, 'audit record not stored in the database');
      return;
    }
    this.waiting.push(this.rowOf(record));
    this.timer ??= clock.after(settings.auditFlushMs, () => {
      this.timer = undefined;
      this.writing = this.writing.then(() => this.flush());
    });
  }

  async close(): Promise<void> {
    this.timer?.cancel();
    await this.writing;
    await this.flush();
  }

  private async flush(): Promise<void> {
    while (this.waiting.length > 0) {
      const group = this.waiting.splice(0, groupMax);
      try {
        await insertRows(this.db, 'audit', group);
        reportSuccess(this.options.log, { name: 'audit trail' });
      } catch (error) {
        reportFailure(this.options.log, { name: 'audit trail' }, error);
        this.options.log.error(
          { err: error, records: group.length },
          'failed to write audit records',
        );
        if (isFailure(error, 'closed')) return;
        for (const row of group)
          this.options.log.warn(row, 'audit record not stored in the database');
      }
    }
  }

  private rowOf(record: AuditRecord): AuditRow {
    return {
      id: randomUuid(this.options.random),
      at_us: record.atUs,
      service: record.service,
      action: record.action,
      method: record.method,
      path: record.path.slice(0, 1024),
      status: record.status,
      user_id: record.userId ?? null,
      project_id: record.projectId ?? null,
      address: record.from,
      request_id: record.requestId,
      global_request_id: record.globalRequestId ?? null,
    };
  }

  /** Newest first. */
  async list(filter: AuditFilter): Promise<(AuditRecord & { readonly id: string })[]> {
    let query = this.db.selectFrom('audit').selectAll();
    const exact = {
      user_id: filter.userId,
      project_id: filter.projectId,
      service: filter.service,
      action: filter.action,
      address: filter.address,
      request_id: filter.requestId,
    } as const;
    for (const [column, value] of Object.entries(exact) as [keyof typeof exact, string?][])
      if (value !== undefined) query = query.where(column, '=', value);
    if (filter.sinceUs !== undefined) query = query.where('at_us', '>=', filter.sinceUs);
    if (filter.untilUs !== undefined) query = query.where('at_us', '<=', filter.untilUs);
    if (filter.failed !== undefined) query = query.where('status', filter.failed ? '>=' : '<', 400);
    if (filter.marker !== undefined) {
      const marker = await findRow(this.db, 'audit', { id: filter.marker }, ['at_us', 'id']);
      if (marker === undefined) return [];
      query = query.where((where) =>
        where.or([
          where('at_us', '<', marker.at_us),
          where.and([where('at_us', '=', marker.at_us), where('id', '<', marker.id)]),
        ]),
      );
    }
    const rows = await query
      .orderBy('at_us', 'desc')
      .orderBy('id', 'desc')
      .limit(filter.limit)
      .execute();
    return rows.map(recordOf);
  }
}

function recordOf(row: AuditRow): AuditRecord & { readonly id: string } {
  return {
    id: row.id,
    atUs: row.at_us,
    service: row.service,
    action: row.action,
    method: row.method,
    path: row.path,
    status: row.status,
    userId: row.user_id ?? undefined,
    projectId: row.project_id ?? undefined,
    from: row.address,
    requestId: row.request_id,
    globalRequestId: row.global_request_id ?? undefined,
  };
}
