/** The tables of usage records. */
import { createIndex, createTable, type MigrationDb, type ModuleMigrations } from '#core/state';

export type OpenSpanRow = {
  kind: string;
  resource_id: string;
  project_id: string;
  /** JSON with sorted keys: the attributes that determine the price. */
  facts: string;
  from_us: number;
};

export type SpanRow = OpenSpanRow & { to_us: number };

export type LabelRow = {
  kind: string;
  resource_id: string;
  project_id: string;
  name: string;
  value: string;
};

export type UsageTables = {
  /**
   * Open spans. One row per resource, so that transactions on different resources never conflict.
   */
  usage_open: OpenSpanRow;
  /** Closed spans. Append-only, except for the daily rows of counted usage. */
  usage_span: SpanRow;
  /** The time since which each kind has been recorded. */
  usage_kind: { kind: string; since_us: number };
  usage_label: LabelRow;
};

export const usageMigrations: ModuleMigrations = {
  room: 'usage',
  steps: [
    { number: 1, name: 'spans', apply: createSpans },
    { number: 2, name: 'labels', apply: createLabels },
  ],
};

async function createSpans(db: MigrationDb): Promise<void> {
  await createTable(db, 'usage_open')
    .text('kind resource_id project_id facts')
    .bigint('from_us')
    .primaryKey('kind resource_id')
    .execute();
  await createTable(db, 'usage_span')
    .text('kind resource_id project_id facts')
    .bigint('from_us to_us')
    .primaryKey('kind resource_id from_us')
    .execute();
  await createIndex(db, 'usage_open', 'project_id', { name: 'usage_open_by_project' });
  await createIndex(db, 'usage_span', 'project_id to_us', { name: 'usage_span_by_project' });
  await createIndex(db, 'usage_span', 'to_us', { name: 'usage_span_by_end' });
  await createTable(db, 'usage_kind')
    .text('kind', { primaryKey: true })
    .bigint('since_us')
    .execute();
}

async function createLabels(db: MigrationDb): Promise<void> {
  await createTable(db, 'usage_label')
    .text('kind resource_id project_id name value')
    .primaryKey('kind resource_id name')
    .index('project_id name', { name: 'usage_label_by_project' })
    .index('resource_id', { name: 'usage_label_by_resource' })
    .execute();
}
