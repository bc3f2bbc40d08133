/** The first tables, and what is in them from the start: the archive policies and resource types that programs expect. A published step never changes. */
import type { Transaction } from 'kysely';
import type { MeteringTables } from '../tables.ts';

export async function createMeteringTables(db: Transaction<unknown>): Promise<void> {
  await createSettled(db);
  await createResources(db);
  const tables = db.$extendTables<MeteringTables>();
  for (const [name, [definition, methods, backWindow = 0]] of Object.entries(policies))
    await tables
      .insertInto('metering_archive_policy')
      .values({
        name,
        back_window: backWindow,
        methods: JSON.stringify(methods),
        definition: JSON.stringify(
          definition.map(([granularityS, points]) => ({
            granularityUs: granularityS * 1_000_000,
            points,
          })),
        ),
      })
      .execute();
  for (const [name, attributes] of Object.entries(types))
    await tables
      .insertInto('metering_resource_type')
      .values({ name, attributes: JSON.stringify(attributes) })
      .execute();
}

async function createSettled(db: Transaction<unknown>): Promise<void> {
  await db.schema
    .createTable('metering_archive_policy')
    .addColumn('name', 'text', (column) => column.primaryKey())
    .addColumn('back_window', 'bigint', (column) => column.notNull())
    .addColumn('definition', 'text', (column) => column.notNull())
    .addColumn('methods', 'text', (column) => column.notNull())
    .execute();
  await db.schema
    .createTable('metering_archive_rule')
    .addColumn('name', 'text', (column) => column.primaryKey())
    .addColumn('archive_policy_name', 'text', (column) =>
      column.notNull().references('metering_archive_policy.name'),
    )
    .addColumn('metric_pattern', 'text', (column) => column.notNull())
    .execute();
  await db.schema
    .createTable('metering_resource_type')
    .addColumn('name', 'text', (column) => column.primaryKey())
    .addColumn('attributes', 'text', (column) => column.notNull())
    .execute();
  await db.schema
    .createTable('metering_forgotten')
    .addColumn('series_group', 'text', (column) => column.primaryKey())
    .execute();
}

async function createResources(db: Transaction<unknown>): Promise<void> {
  await db.schema
    .createTable('metering_resource')
    .addColumn('id', 'text', (column) => column.notNull())
    .addColumn('revision', 'integer', (column) => column.notNull())
    .addColumn('type', 'text', (column) =>
      column.notNull().references('metering_resource_type.name'),
    )
    .addColumn('original_id', 'text', (column) => column.notNull())
    .addColumn('creator_user_id', 'text', (column) => column.notNull())
    .addColumn('creator_project_id', 'text', (column) => column.notNull())
    .addColumn('user_id', 'text')
    .addColumn('project_id', 'text')
    .addColumn('started_at_us', 'bigint', (column) => column.notNull())
    .addColumn('ended_at_us', 'bigint')
    .addColumn('revision_start_us', 'bigint', (column) => column.notNull())
    .addColumn('revision_end_us', 'bigint')
    .addColumn('attributes', 'text', (column) => column.notNull())
    .addPrimaryKeyConstraint('metering_resource_pk', ['id', 'revision'])
    .execute();
  await db.schema
    .createIndex('metering_resource_by_type')
    .on('metering_resource')
    .columns(['type', 'revision', 'project_id'])
    .execute();
  await db.schema
    .createTable('metering_metric')
    .addColumn('id', 'text', (column) => column.primaryKey())
    .addColumn('creator_user_id', 'text', (column) => column.notNull())
    .addColumn('creator_project_id', 'text', (column) => column.notNull())
    .addColumn('resource_id', 'text')
    .addColumn('name', 'text')
    .addColumn('unit', 'text')
    .addColumn('archive_policy_name', 'text', (column) =>
      column.notNull().references('metering_archive_policy.name'),
    )
    .addColumn('series_group', 'text', (column) => column.notNull())
    .addColumn('series', 'integer', (column) => column.notNull())
    .addColumn('created_at_us', 'bigint', (column) => column.notNull())
    .addUniqueConstraint('metering_metric_named', ['resource_id', 'name'])
    .execute();
  await db.schema
    .createIndex('metering_metric_by_creator')
    .on('metering_metric')
    .column('creator_project_id')
    .execute();
  await db.schema
    .createIndex('metering_metric_by_policy')
    .on('metering_metric')
    .column('archive_policy_name')
    .execute();
}

type Definition = readonly (readonly [granularityS: number, points: number])[];

const minute = 60;
const hour = 60 * minute;
const usual = ['mean', 'min', 'max', 'sum', 'std', 'count'];
const low: Definition = [[5 * minute, 8_640]];
const fine: Definition = [
  [1, 3_600],
  [minute, 1_440],
  [hour, 8_760],
];

const policies: Readonly<
  Record<string, readonly [definition: Definition, methods: readonly string[], backWindow?: number]>
> = {
  low: [low, usual],
  medium: [
    [
      [minute, 10_080],
      [hour, 8_760],
    ],
    usual,
  ],
  high: [
    [
      [1, 3_600],
      [minute, 10_080],
      [hour, 8_760],
    ],
    usual,
  ],
  bool: [[[1, 31_536_000]], ['last'], 3_600],
  cloud: [
    [
      [minute, 10_080],
      [5 * minute, 8_640],
      [hour, 720],
    ],
    ['mean', 'min', 'max', 'sum', 'count', 'last', 'rate:mean', 'rate:max', 'rate:sum'],
  ],
  'ceilometer-low': [low, ['mean']],
  'ceilometer-low-rate': [low, ['mean', 'rate:mean']],
  'ceilometer-high': [fine, ['mean']],
  'ceilometer-high-rate': [fine, ['mean', 'rate:mean']],
};

const text = (required: boolean) =>
  ({ type: 'string', required, min_length: 0, max_length: 255 }) as const;
const uuid = (required: boolean) => ({ type: 'uuid', required }) as const;
const time = { type: 'datetime', required: false } as const;

const types: Readonly<Record<string, Readonly<Record<string, object>>>> = {
  generic: {},
  instance: {
    flavor_id: text(true),
    flavor_name: text(true),
    display_name: text(true),
    host: text(false),
    image_ref: text(false),
    server_group: text(false),
    availability_zone: text(false),
    created_at: time,
    launched_at: time,
    deleted_at: time,
  },
  instance_disk: { name: text(true), instance_id: uuid(true) },
  instance_network_interface: { name: text(true), instance_id: uuid(true) },
  volume: {
    display_name: text(false),
    volume_type: text(false),
    volume_type_id: text(false),
    image_id: uuid(false),
    instance_id: uuid(false),
  },
  image: { name: text(true), container_format: text(false), disk_format: text(false) },
  network: {},
  swift_account: { storage_policy: text(false) },
  identity: {},
  stack: {},
  host: { host_name: text(true) },
  host_disk: { host_name: text(true), device_name: text(false) },
  host_network_interface: { host_name: text(true), device_name: text(false) },
};
