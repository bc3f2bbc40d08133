/** Sizes and load of servers, for metering. An unreachable host's servers have only sizes. */
import { messageOf } from '#common';
import type { ComputeCore } from '../core.ts';
import type { Diagnostics } from '../drivers/driver.ts';
import { type FlavorSpec, parseFlavor } from '../guests/flavor-spec.ts';
import type { PortTraffic } from '../neighbours.ts';
import type { ServerRow } from '../tables.ts';

export interface MeasuredServer {
  readonly id: string;
  readonly projectId: string;
  readonly userId: string;
  readonly name: string;
  readonly host: string | null;
  readonly imageId: string | null;
  readonly zone: string | null;
  readonly metadata: Readonly<Record<string, string>>;
  readonly flavor: Omit<FlavorSpec, 'swapMib' | 'specs'>;
  readonly createdUs: number;
  readonly launchedUs: number | null;
  readonly isRunning: boolean;
  /** Present while the guest runs on a reachable host. */
  readonly load?: {
    readonly cpuNs: number;
    readonly memoryResidentMib: number | undefined;
    readonly disks: readonly (Diagnostics['disks'][number] & { readonly device: string })[];
  };
  readonly ports: readonly { readonly id: string; readonly traffic: PortTraffic }[];
}

const pageServers = 500;
const inFlightMax = 8;

export async function* measuredServers(core: ComputeCore): AsyncIterable<MeasuredServer> {
  const ports = await portsByServer(core);
  for (let after: string | undefined = ''; after !== undefined;) {
    const rows: ServerRow[] = await core.db
      .selectFrom('compute_server')
      .selectAll()
      .where('deleted_at_us', 'is', null)
      .where('made', '=', 1)
      .where('id', '>', after)
      .orderBy('id')
      .limit(pageServers)
      .execute();
    const devices = await devicesOf(
      core,
      rows.map(({ id }) => id),
    );
    for (let at = 0; at < rows.length; at += inFlightMax)
      yield* await Promise.all(
        rows.slice(at, at + inFlightMax).map(async (row) => ({
          ...factsOf(row),
          ...(await loadOf(core, row, devices)),
          ports: ports.get(row.id) ?? [],
        })),
      );
    after = rows.length < pageServers ? undefined : rows.at(-1)?.id;
  }
}

function factsOf(row: ServerRow): Omit<MeasuredServer, 'load' | 'ports'> {
  return {
    id: row.id,
    projectId: row.project_id,
    userId: row.user_id,
    name: row.name,
    host: row.host,
    imageId: row.image_id,
    zone: row.zone,
    metadata: JSON.parse(row.metadata_json) as Record<string, string>,
    flavor: parseFlavor(row.flavor_json),
    createdUs: row.created_at_us,
    launchedUs: row.launched_at_us,
    isRunning: row.power === 'running' && !['shelved', 'offloaded'].includes(row.mode),
  };
}

async function devicesOf(
  core: ComputeCore,
  serverIds: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  if (serverIds.length === 0) return new Map();
  const disks = await core.db
    .selectFrom('compute_disk')
    .select(['id', 'device'])
    .where('server_id', 'in', serverIds)
    .execute();
  return new Map(disks.map(({ id, device }) => [id, device]));
}

async function loadOf(
  core: ComputeCore,
  row: ServerRow,
  devices: ReadonlyMap<string, string>,
): Promise<Pick<MeasuredServer, 'load'>> {
  const host = core.hosts.get(row.host ?? '');
  if (host === undefined || row.power !== 'running') return {};
  try {
    const diagnostics = await host.hypervisor.diagnostics(row.id);
    const disks = diagnostics.disks.flatMap((disk) => {
      const device = devices.get(disk.id ?? '');
      return device === undefined ? [] : [{ ...disk, device }];
    });
    return {
      load: {
        cpuNs: diagnostics.cpuTimesNs.reduce((sum, ns) => sum + ns, 0),
        memoryResidentMib: diagnostics.memoryResidentMib,
        disks,
      },
    };
  } catch (error) {
    // The guest may be stopping or migrating; the next poll is in a minute.
    core.log.debug(
      { err: error, server: row.id },
      `could not collect the metrics of a server: ${messageOf(error)}`,
    );
    return {};
  }
}

async function portsByServer(core: ComputeCore) {
  const byServer = new Map<string, { readonly id: string; readonly traffic: PortTraffic }[]>();
  for (const { name, network } of core.hosts.values()) {
    if (network === undefined || network.status().state !== 'ready') continue;
    try {
      for (const { portId: id, deviceId, traffic } of await network.plugged())
        if (traffic !== undefined)
          byServer.set(deviceId, [...(byServer.get(deviceId) ?? []), { id, traffic }]);
    } catch (error) {
      core.log.debug(
        { err: error, host: name },
        `could not collect the metrics of ports: ${messageOf(error)}`,
      );
    }
  }
  return byServer;
}
