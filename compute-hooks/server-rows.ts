/** All writes of server rows. A billable change updates usage in the same transaction. */
import type { Expression, ExpressionBuilder, SqlBool } from 'kysely';
import type { State } from '#core/state';
import {
  endUsage,
  type Labels,
  type ListExistingResources,
  labelUsage,
  relabelUsage,
  setUsage,
  type UsageFacts,
} from '#core/usage';
import type { ComputeCore, Db, Tx } from './core.ts';
import { withoutEnvironment } from './guests/container-environment.ts';
import { parseFlavor } from './guests/flavor-spec.ts';
import type { ComputeTables, ServerRow } from './tables.ts';

/** The columns that determine usage, its timestamps and its cost labels. */
type Charged =
  | 'id'
  | 'metadata_json'
  | 'project_id'
  | 'flavor_id'
  | 'flavor_json'
  | 'power'
  | 'mode'
  | 'made'
  | 'created_at_us'
  | 'launched_at_us'
  | 'deleted_at_us';

type Uncharged = Partial<Omit<ServerRow, Charged>> & { readonly [name in Charged]?: never };

type Where = (
  row: ExpressionBuilder<ComputeTables, 'compute_server'>,
) => Expression<SqlBool> | Expression<SqlBool>[];

const all = (where: Where) => (row: ExpressionBuilder<ComputeTables, 'compute_server'>) =>
  row.and([where(row)].flat());

export async function insertServer(transaction: Tx, row: ServerRow): Promise<void> {
  await transaction.insertInto('compute_server').values(row).execute();
  await follow(transaction, row, row.created_at_us);
  await labelUsage(transaction, usedBy(row), labelsOf(row));
}

export async function updateServers(db: Db | Tx, where: Where, set: Uncharged): Promise<number> {
  const done = await db.updateTable('compute_server').set(set).where(all(where)).executeTakeFirst();
  return Number(done.numUpdatedRows);
}

/** Records usage. `updateServers` does not, so its type excludes the billable columns. */
export async function changeServers(
  { clock }: Pick<ComputeCore, 'clock'>,
  transaction: Tx,
  where: Where,
  set: Partial<ServerRow>,
): Promise<number> {
  const rows = await transaction
    .updateTable('compute_server')
    .set(set)
    .where(all(where))
    .returningAll()
    .execute();
  // Uses the row's own timestamp, if the change sets one.
  const atUs = set.deleted_at_us ?? set.launched_at_us ?? set.updated_at_us ?? clock.latestUs();
  for (const row of rows) {
    await follow(transaction, row, atUs);
    if (set.metadata_json !== undefined)
      await relabelUsage(transaction, usedBy(row), labelsOf(row));
  }
  return rows.length;
}

const usedBy = (row: ServerRow) =>
  ({ kind: 'server', id: row.id, projectId: row.project_id }) as const;

const labelsOf = (row: ServerRow): Labels => withoutEnvironment(JSON.parse(row.metadata_json));

async function follow(transaction: Tx, row: ServerRow, atUs: number): Promise<void> {
  const server = usedBy(row);
  if (row.deleted_at_us === null) await setUsage(transaction, server, factsOf(row), atUs);
  else await endUsage(transaction, server, atUs);
}

function factsOf(row: ServerRow): UsageFacts {
  const flavor = parseFlavor(row.flavor_json);
  return {
    flavor: flavor.name,
    vcpus: flavor.vcpus,
    memory_mib: flavor.memoryMib,
    disk_gib: flavor.diskGib,
    ephemeral_gib: flavor.ephemeralGib,
    state: stateOf(row),
  };
}

/** A server that has never run is building or failed; a shelved one has no power state. */
function stateOf({ made, mode, power }: ServerRow): string {
  if (made === 0) return 'building';
  return ['shelved', 'offloaded', 'soft-deleted'].includes(mode) ? mode : power;
}

/** Backfills usage records for existing servers. */
export const currentServerUsage: ListExistingResources = async (db, afterId) => {
  const rows = await db
    .$extendTables<ComputeTables>()
    .selectFrom('compute_server')
    .selectAll()
    .where('deleted_at_us', 'is', null)
    .where('id', '>', afterId)
    .orderBy('id')
    .limit(500)
    .execute();
  return rows.map((row) => ({
    id: row.id,
    projectId: row.project_id,
    facts: factsOf(row),
    labels: labelsOf(row),
  }));
};

/** For bills, which also name deleted servers. */
export async function serverNames(
  { db }: State,
  ids: readonly string[],
): Promise<Map<string, string>> {
  if (ids.length === 0) return new Map();
  const servers = db.$extendTables<ComputeTables>().selectFrom('compute_server');
  const rows = await servers.select(['id', 'name']).where('id', 'in', ids).execute();
  return new Map(rows.map(({ id, name }) => [id, name]));
}
