/** The tables of usage records. */
import { createIndex, createTable, type MigrationDb, type ModuleMigrations } from '#cloud/state';

export type OpenSpanRow = {
  kind: string;
  resource_id: string;
  project_id: string;
  /** JSON with sorted names: what decides about the price of it. */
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
  /** What lasts, one row a resource: it comes, changes in place and goes, so that transactions on other resources are in nobody's way. */
  usage_open: OpenSpanRow;
  /** What has ended: only ever added to, but for the days of what is counted. */
  usage_span: SpanRow;
  /** Since when a kind is written down. */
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
