/** The metering tables, with the archive policies and resource types that clients expect. */
import { createTable, type MigrationDb } from '#core/state';

export async function createMeteringTables(db: MigrationDb): Promise<void> {
  await createDefinitions(db);
  await createResources(db);
  const tables = db.$extendTables<Record<string, Record<string, unknown>>>();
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

async function createDefinitions(db: MigrationDb): Promise<void> {
  await createTable(db, 'metering_archive_policy')
    .text('name', { primaryKey: true })
    .bigint('back_window')
    .text('definition methods')
    .execute();
  await createTable(db, 'metering_archive_rule')
    .text('name', { primaryKey: true })
    .text('archive_policy_name', { references: 'metering_archive_policy.name' })
    .text('metric_pattern')
    .execute();
  await createTable(db, 'metering_resource_type')
    .text('name', { primaryKey: true })
    .text('attributes')
    .execute();
  await createTable(db, 'metering_forgotten').text('series_group', { primaryKey: true }).execute();
}

async function createResources(db: MigrationDb): Promise<void> {
  await createTable(db, 'metering_resource')
    .text('id')
    .integer('revision')
    .text('type', { references: 'metering_resource_type.name' })
    .text('original_id creator_user_id creator_project_id user_id? project_id?')
    .bigint('started_at_us ended_at_us? revision_start_us revision_end_us?')
    .text('attributes')
    .primaryKey('id revision')
    .index('type revision project_id', { name: 'metering_resource_by_type' })
    .execute();
  await createTable(db, 'metering_metric')
    .text('id', { primaryKey: true })
    .text('creator_user_id creator_project_id resource_id? name? unit?')
    .text('archive_policy_name', { references: 'metering_archive_policy.name' })
    .text('series_group')
    .integer('series')
    .bigint('created_at_us')
    .unique('resource_id name', { suffix: 'named' })
    .index('creator_project_id', { name: 'metering_metric_by_creator' })
    .index('archive_policy_name', { name: 'metering_metric_by_policy' })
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
