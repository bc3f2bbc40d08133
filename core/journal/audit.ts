/**
 * The audit log. The control plane's records are written in batches; a change waits for its batch,
 * and a crash may lose the other records of the last `auditFlushMs`. Records that cannot be stored
 * go to the log. The data plane's records arrive through the outbox.
 */
import type { Kysely } from 'kysely';
import {
  type Clock,
  isFailure,
  type Logger,
  type Random,
  type RunningJob,
  randomUuid,
  reportFailure,
  reportSuccess,
  startJob,
  type Timer,
  unlessLate,
  type WorkObservers,
} from '#common';
import { type AuditRecord, bounded } from '#common/audit/audit-record';
import type { IdentifiedRecord } from '#common/audit/outbox-row';
import { findRow, type State } from '#core/state';
import { AuditIntake, type IntakeOptions } from './audit-intake.ts';
import { appendAudit, findCursor, lastCursor } from './audit-order.ts';
import type { AuditRow, JournalTables } from './migrations.ts';
import type { JournalSettings } from './settings.ts';

export type { AuditRecord };

export interface ResourceRef {
  readonly service: string;
  readonly type: string;
  readonly id: string;
}

export interface AuditFilter {
  readonly userId?: string | undefined;
  readonly projectId?: string | undefined;
  /** These three filters take an ID or a name. */
  readonly user?: string | undefined;
  readonly project?: string | undefined;
  readonly resource?: string | undefined;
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

export interface AuditPage {
  readonly records: readonly (IdentifiedRecord & { readonly seq: number })[];
  readonly cursor: number;
}

export interface AuditOptions {
  readonly state: State;
  readonly settings: JournalSettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly outbox?: IntakeOptions['outbox'] | undefined;
  readonly findName?: (of: ResourceRef) => Promise<string | undefined>;
}

/** Rows per statement: SQLite allows at most 32,766 parameters. */
const groupMax = 500;
/** The longest that a change waits for its record, and a listing for the outbox. */
const waitMsMax = 3_000;
const intakeWaitMsMax = 10_000;
const intakeEveryMs = 60_000;

export class AuditTrail {
  private readonly options: AuditOptions;
  private readonly db: Kysely<JournalTables>;
  private readonly intake: AuditIntake | undefined;
  private readonly intakeJob: RunningJob | undefined;
  private readonly waiting: IdentifiedRecord[] = [];
  private timer: Timer | undefined;
  private writing: Promise<void> = Promise.resolve();

  constructor(options: AuditOptions) {
    const { outbox, clock, log, observers } = options;
    this.options = options;
    this.db = options.state.db.$extendTables<JournalTables>();
    if (outbox === undefined) return;
    const intake = new AuditIntake({ outbox, clock, store: (records) => this.store(records) });
    const step = (signal: AbortSignal) => intake.take(signal).then(() => 'idle' as const);
    const pace = { clock, log, observers, restRatio: 0, idleMs: intakeEveryMs };
    this.intake = intake;
    this.intakeJob = startJob({ name: 'audit intake', step }, pace);
  }

  record(record: AuditRecord): void {
    const { settings, clock, log, random } = this.options;
    if (this.waiting.length >= settings.auditWaitingMax) {
      log.warn(record, 'audit record not stored in the database');
      return;
    }
    this.waiting.push(bounded({ ...record, id: randomUuid(random) }));
    this.timer ??= clock.after(settings.auditFlushMs, () => void this.write());
  }

  /** Resolves when the queued records are stored or logged, or when that takes too long. */
  async commit(): Promise<void> {
    await unlessLate(this.options.clock, waitMsMax, this.write());
  }

  async close(): Promise<void> {
    // The outbox keeps what a pass that hangs on the storage has not moved.
    const stopped = this.intakeJob?.stop();
    await Promise.all([
      this.write(),
      stopped && unlessLate(this.options.clock, waitMsMax, stopped),
    ]);
  }

  private write(): Promise<void> {
    this.timer?.cancel();
    this.timer = undefined;
    this.writing = this.writing.then(() => this.flush());
    return this.writing;
  }

  private async flush(): Promise<void> {
    const { log, observers } = this.options;
    while (this.waiting.length > 0) {
      const group = this.waiting.splice(0, groupMax);
      try {
        await this.store(group);
        reportSuccess(observers, { name: 'audit trail' });
      } catch (error) {
        reportFailure(observers, { name: 'audit trail' }, error);
        log.error({ err: error, records: group.length }, 'failed to write audit records');
        if (isFailure(error, 'closed')) return;
        for (const record of group) log.warn(record, 'audit record not stored in the database');
      }
    }
  }

  private async store(records: readonly IdentifiedRecord[]): Promise<void> {
    const rows = (await this.withNames(records)).map(rowOf);
    for (let at = 0; at < rows.length; at += groupMax)
      await appendAudit(this.options.state, rows.slice(at, at + groupMax));
  }

  /** Adds the names of users and projects that the records lack. */
  private async withNames(records: readonly IdentifiedRecord[]): Promise<IdentifiedRecord[]> {
    const known = new Map<string, string | undefined>();
    const nameOf = async (type: string, id: string | undefined) => {
      if (id === undefined) return undefined;
      const key = `${type} ${id}`;
      if (!known.has(key))
        known.set(key, await this.options.findName?.({ service: 'identity', type, id }));
      return known.get(key);
    };
    const named = [];
    for (const record of records) {
      const userName = record.userName ?? (await nameOf('user', record.userId));
      const projectName = record.projectName ?? (await nameOf('project', record.projectId));
      named.push({ ...record, userName, projectName });
    }
    return named;
  }

  /** A listing includes every acknowledged change, unless the storage is down; `status` says so. */
  private async catchUp(): Promise<void> {
    const { clock, log } = this.options;
    const taken = this.intake?.take().catch((error: unknown) => {
      log.warn({ err: error }, 'the audit log is listed without the latest records of the storage');
    });
    await unlessLate(clock, intakeWaitMsMax, Promise.all([taken, this.write()]));
  }

  /** Newest first. */
  async list(filter: AuditFilter): Promise<IdentifiedRecord[]> {
    if (filter.marker === undefined) await this.catchUp();
    let query = this.select(filter);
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
    return await this.withNames(rows.map(recordOf));
  }

  /**
   * The records that arrived after a cursor, oldest first. Without a cursor, the listing begins at
   * `sinceUs`, or else at the end. A reader that passes on the returned cursor sees each record
   * once.
   */
  async follow(after: number | undefined, filter: Omit<AuditFilter, 'marker'>): Promise<AuditPage> {
    await this.catchUp();
    const end = (await findCursor(this.db, lastCursor)) ?? 0;
    const start = after ?? (filter.sinceUs === undefined ? end : 0);
    const rows = await this.select(filter)
      .where('seq', '>', start)
      .where('seq', '<=', end)
      .orderBy('seq')
      .limit(filter.limit)
      .execute();
    const records = rows.map((row) => ({ ...recordOf(row), seq: Number(row.seq) }));
    return { records, cursor: records[filter.limit - 1]?.seq ?? end };
  }

  private select(filter: AuditFilter) {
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
    for (const kind of ['user', 'project', 'resource'] as const) {
      const text = filter[kind];
      if (text !== undefined)
        query = query.where((where) =>
          where.or([where(`${kind}_id`, '=', text), where(`${kind}_name`, '=', text)]),
        );
    }
    if (filter.sinceUs !== undefined) query = query.where('at_us', '>=', filter.sinceUs);
    if (filter.untilUs !== undefined) query = query.where('at_us', '<=', filter.untilUs);
    if (filter.failed !== undefined) query = query.where('status', filter.failed ? '>=' : '<', 400);
    return query;
  }
}

function rowOf(record: IdentifiedRecord): Omit<AuditRow, 'seq'> {
  const { details = {} } = record;
  return {
    id: record.id,
    at_us: record.atUs,
    service: record.service,
    action: record.action,
    description: record.description ?? null,
    method: record.method,
    path: record.path,
    status: record.status,
    user_id: record.userId ?? null,
    user_name: record.userName ?? null,
    project_id: record.projectId ?? null,
    project_name: record.projectName ?? null,
    resource_type: record.resourceType ?? null,
    resource_id: record.resourceId ?? null,
    resource_name: record.resourceName ?? null,
    details: Object.keys(details).length === 0 ? null : JSON.stringify(details),
    address: record.from,
    request_id: record.requestId,
    global_request_id: record.globalRequestId ?? null,
  };
}

function recordOf(row: AuditRow): IdentifiedRecord {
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
    description: row.description ?? undefined,
    userName: row.user_name ?? undefined,
    projectName: row.project_name ?? undefined,
    resourceType: row.resource_type ?? undefined,
    resourceId: row.resource_id ?? undefined,
    resourceName: row.resource_name ?? undefined,
    details: JSON.parse(row.details ?? '{}'),
    from: row.address,
    requestId: row.request_id,
    globalRequestId: row.global_request_id ?? undefined,
  };
}
