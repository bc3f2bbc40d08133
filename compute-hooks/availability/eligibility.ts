/** Which servers are restarted without an operator. */
import type { ComputeCore, Db, Tx } from '../core.ts';
import { parseMap } from '../fields.ts';
import { parseFlavor } from '../guests/flavor-spec.ts';
import { driverOfServer } from '../hosts/driver-choice.ts';
import type { Initiator } from '../operations.ts';
import { disksOf } from '../rows.ts';
import type { ServerRow } from '../tables.ts';

/** The metadata key is Masakari's. */
export const isOptedOut = (server: ServerRow): boolean =>
  /^(false|f|no|n|off|0)$/i.test(String(parseMap(server.metadata_json).HA_Enabled).trim());

export const isPoweredOn = ({ power }: ServerRow): boolean =>
  power === 'running' || power === 'paused';

export const memoryOf = (server: ServerRow): number => parseFlavor(server.flavor_json).memoryMib;

/** Automatic actions appear in a server's history under its owner. */
export const ownerOf = (core: ComputeCore, server: ServerRow): Initiator => ({
  caller: { userId: server.user_id, projectId: server.project_id },
  requestId: `req-${core.newId()}`,
});

export const serversByAge = (db: Db | Tx, host: string): Promise<ServerRow[]> =>
  db
    .selectFrom('compute_server')
    .selectAll()
    .where('host', '=', host)
    .where('deleted_at_us', 'is', null)
    .orderBy('created_at_us')
    .execute();

/** Running servers first, and of those the largest, which are the hardest to place. */
export async function serversOn(db: Db | Tx, host: string): Promise<ServerRow[]> {
  return (await serversByAge(db, host)).sort(
    (a, b) => Number(isPoweredOn(b)) - Number(isPoweredOn(a)) || memoryOf(b) - memoryOf(a),
  );
}

/** Soft-deleted, shelved and unbuilt servers have nothing to restart. */
export const hasGuest = ({ made, mode }: ServerRow): boolean =>
  made === 1 && ['normal', 'rescued', 'resized'].includes(mode);

export async function findObstacle(
  core: ComputeCore,
  server: ServerRow,
): Promise<string | undefined> {
  if (isOptedOut(server)) return 'it has HA_Enabled=False';
  if ((await driverOfServer(core.db, server))?.can.includes('move') === false)
    return 'its disks are on its hypervisor';
  if (server.power === 'suspended') return 'it is suspended, and its memory is on that host';
  for (const { volume_id } of await disksOf(core.db, server.id))
    if ((await core.engine.get(volume_id)).durability === 'local')
      return `its volume ${volume_id} has durability local, so an evacuation may lose flushed writes`;
  return undefined;
}
