/** Reads servers' ports from the network service, where users may have deleted some. */
import { unlessMissing } from '#core/operations';
import type { ComputeCore } from '../core.ts';
import type { ServerPort } from '../neighbours.ts';
import { portsOf } from '../rows.ts';
import type { PortRow, ServerRow } from '../tables.ts';

/** Returns the ports that still exist, and deletes the rows of the others. */
export async function existingPorts(core: ComputeCore, server: ServerRow): Promise<PortRow[]> {
  const living: PortRow[] = [];
  for (const row of await portsOf(core.db, server.id))
    if (row.made === 0 || (await exists(core, row.port_id))) living.push(row);
    else await core.db.deleteFrom('compute_port').where('port_id', '=', row.port_id).execute();
  return living;
}

const exists = async ({ ports }: ComputeCore, id: string): Promise<boolean> =>
  ports === undefined || (await unlessMissing(ports.get(id))) !== undefined;

/** In the guest's device order, which is the order in which they were requested. */
export async function pluggedPorts(
  core: ComputeCore,
  servers: readonly Pick<ServerRow, 'id' | 'project_id'>[],
): Promise<readonly ServerPort[]> {
  const ports = (await core.ports?.list({ servers })) ?? [];
  if (ports.length < 2) return ports;
  const rows = await core.db
    .selectFrom('compute_port')
    .select(['port_id', 'position'])
    .where(
      'server_id',
      'in',
      servers.map(({ id }) => id),
    )
    .execute();
  const positions = new Map(rows.map((row) => [row.port_id, row.position]));
  const positionOf = ({ id }: ServerPort) => positions.get(id) ?? Number.MAX_SAFE_INTEGER;
  return ports.toSorted((one, other) => positionOf(one) - positionOf(other));
}
