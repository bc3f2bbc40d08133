/** The tables of usage. A published step never changes: later ones alter. */
import type { ModuleMigrations } from '#cloud/state';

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
    {
      number: 1,
      name: 'spans',
      apply: async ({ schema }) => {
        const span = (table: 'usage_open' | 'usage_span') =>
          schema
            .createTable(table)
            .addColumn('kind', 'text', (column) => column.notNull())
            .addColumn('resource_id', 'text', (column) => column.notNull())
            .addColumn('project_id', 'text', (column) => column.notNull())
            .addColumn('facts', 'text', (column) => column.notNull())
            .addColumn('from_us', 'bigint', (column) => column.notNull());
        await span('usage_open')
          .addPrimaryKeyConstraint('usage_open_pk', ['kind', 'resource_id'])
          .execute();
        await span('usage_span')
          .addColumn('to_us', 'bigint', (column) => column.notNull())
          .addPrimaryKeyConstraint('usage_span_pk', ['kind', 'resource_id', 'from_us'])
          .execute();
        await schema
          .createIndex('usage_open_by_project')
          .on('usage_open')
          .column('project_id')
          .execute();
        await schema
          .createIndex('usage_span_by_project')
          .on('usage_span')
          .columns(['project_id', 'to_us'])
          .execute();
        await schema.createIndex('usage_span_by_end').on('usage_span').column('to_us').execute();
        await schema
          .createTable('usage_kind')
          .addColumn('kind', 'text', (column) => column.primaryKey())
          .addColumn('since_us', 'bigint', (column) => column.notNull())
          .execute();
      },
    },
    {
      number: 2,
      name: 'labels',
      apply: async ({ schema }) => {
        await schema
          .createTable('usage_label')
          .addColumn('kind', 'text', (column) => column.notNull())
          .addColumn('resource_id', 'text', (column) => column.notNull())
          .addColumn('project_id', 'text', (column) => column.notNull())
          .addColumn('name', 'text', (column) => column.notNull())
          .addColumn('value', 'text', (column) => column.notNull())
          .addPrimaryKeyConstraint('usage_label_pk', ['kind', 'resource_id', 'name'])
          .execute();
        await schema
          .createIndex('usage_label_by_project')
          .on('usage_label')
          .columns(['project_id', 'name'])
          .execute();
        await schema
          .createIndex('usage_label_by_resource')
          .on('usage_label')
          .column('resource_id')
          .execute();
      },
    },
  ],
};
