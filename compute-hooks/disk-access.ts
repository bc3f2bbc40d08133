/** Which disks a host may open: those of its servers, including migrating ones. */
import type { Kysely } from 'kysely';
import { type AnyTransaction, type State, tablesOf } from '#core/state';
import type { ComputeTables } from './tables.ts';

/** Reads only the database, so it also works while the compute service is stopped. */
export interface ServerDisks {
  isAt(host: string, disk: Disk): Promise<boolean>;
  hasVolume(volumeId: string): Promise<boolean>;
  /** The IDs of each server's volumes. */
  byServer(): Promise<string[][]>;
  /** The servers that have the volume as a disk. A stopped one has no cache of it. */
  serversOf(
    volumeId: string,
    transaction?: AnyTransaction,
  ): Promise<{ readonly id: string; readonly state: string }[]>;
}

interface Disk {
  readonly volume: string;
  readonly attachment: string;
}

export function serverDisksOf(state: State): ServerDisks {
  const db = state.db.$extendTables<ComputeTables>();
  return {
    isAt: (host, disk) => isDiskAt(db, host, disk),
    hasVolume: async (volumeId) => {
      const disks = db.selectFrom('compute_disk').select('id').where('volume_id', '=', volumeId);
      return (await disks.unionAll(undoPointOf(db, volumeId)).executeTakeFirst()) !== undefined;
    },
    byServer: async () => {
      const disks = await db
        .selectFrom('compute_disk')
        .select(['server_id', 'volume_id'])
        .execute();
      const servers = Map.groupBy(disks, ({ server_id }) => server_id);
      return [...servers.values()].map((own) => own.map(({ volume_id }) => volume_id));
    },
    serversOf: async (volumeId, transaction) => {
      const servers = await (transaction === undefined ? db : tablesOf<ComputeTables>(transaction))
        .selectFrom('compute_disk')
        .innerJoin('compute_server', 'compute_server.id', 'compute_disk.server_id')
        .select(['compute_server.id', 'power', 'operation_id'])
        .where('compute_disk.volume_id', '=', volumeId)
        .execute();
      return servers.map(({ id, power, operation_id }) => ({
        id,
        state: power === 'stopped' && operation_id !== null ? 'busy with an operation' : power,
      }));
    },
  };
}

export const undoPointOf = (db: Kysely<ComputeTables>, volumeId: string) =>
  db.selectFrom('compute_undo_point').select('id').where('id', '=', volumeId);

const activeStatuses = ['running', 'migrating', 'pre-migrating'];

async function isDiskAt(db: Kysely<ComputeTables>, host: string, disk: Disk): Promise<boolean> {
  const server = await db
    .selectFrom('compute_disk')
    .innerJoin('compute_server', 'compute_server.id', 'compute_disk.server_id')
    .select(['compute_server.id', 'compute_server.host'])
    .where((where) =>
      where.or([
        where.and([
          where(where.fn.coalesce('attachment_id', 'compute_disk.id'), '=', disk.attachment),
          where('volume_id', '=', disk.volume),
        ]),
        // During a volume swap the guest has both volumes.
        where.and([
          where('other_attachment_id', '=', disk.attachment),
          where('other_volume_id', '=', disk.volume),
        ]),
      ]),
    )
    .executeTakeFirst();
  if (server === undefined) return false;
  if (server.host === host) return true;
  const move = await db
    .selectFrom('compute_migration')
    .select('id')
    .where('server_id', '=', server.id)
    .where('status', 'in', activeStatuses)
    .where((where) => where.or([where('target_host', '=', host), where('source_host', '=', host)]))
    .executeTakeFirst();
  return move !== undefined;
}
