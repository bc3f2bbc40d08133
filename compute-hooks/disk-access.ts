/** Which disks a host may open: those of its servers, including migrating ones. */
import type { Kysely } from 'kysely';
import type { State } from '#cloud/state';
import type { ComputeTables } from './tables.ts';

/** Reads only the database, so it also works while the compute service is stopped. */
export interface ServerDisks {
  isAt(host: string, disk: Disk): Promise<boolean>;
  hasVolume(volumeId: string): Promise<boolean>;
  /** The ID of a server that has the volume as a disk, and is suspended or being suspended. */
  findSuspended(volumeId: string): Promise<string | undefined>;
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
    findSuspended: async (volumeId) => {
      const server = await db
        .selectFrom('compute_disk')
        .innerJoin('compute_server', 'compute_server.id', 'compute_disk.server_id')
        .select('compute_server.id')
        .where('compute_disk.volume_id', '=', volumeId)
        .where((row) =>
          row('compute_server.power', '=', 'suspended').or(
            row('operation_kind', '=', 'server.suspend').and('operation_id', 'is not', null),
          ),
        )
        .executeTakeFirst();
      return server?.id;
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
