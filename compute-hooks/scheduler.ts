/**
 * The scheduler: filters select hosts, and weights rank them. The choice and its allocation are
 * made in the transaction that writes the server, so hosts cannot be overallocated.
 */

import { type Allocations, dropAllocations, setAllocations } from './allocations.ts';
import type { ComputeCore, Tx } from './core.ts';
import { type FlavorSpec, parseFlavor, resourcesOf } from './guests/flavor-spec.ts';
import {
  type DriverRequest,
  driverProblem,
  findDriver,
  requestedTypes,
  uefiRemedy,
} from './hosts/driver-choice.ts';
import { type HostView, hostViews, isUp } from './hosts/host-views.ts';
import type { DestinationCheck } from './hosts/live-compatibility.ts';
import { findCandidates } from './placement/candidates/find.ts';
import { flavorRequest } from './placement/candidates/flavor-request.ts';
import { type ProviderSnapshot, readProviders } from './placement/snapshot.ts';
import type { GroupRow, ServerRow } from './tables.ts';

export interface RequestSpec extends DriverRequest {
  readonly serverId: string;
  readonly projectId: string;
  readonly userId: string;
  readonly zone: string | null;
  readonly forcedHost?: string;
  readonly avoidHosts?: readonly string[];
  readonly group: GroupRow | undefined;
  readonly hints: Readonly<Record<string, unknown>>;
  readonly check?: DestinationCheck | undefined;
}

export async function selectHost(
  core: ComputeCore,
  transaction: Tx,
  placing: RequestSpec,
  hosts?: readonly HostView[],
): Promise<{ readonly host: string; readonly zone: string } | { readonly why: string }> {
  const views = hosts ?? (await hostViews(core, transaction));
  const { forcedHost } = placing;
  if (forcedHost !== undefined && !views.some(({ row }) => row.name === forcedHost))
    return { why: `Compute host ${forcedHost.slice(0, 255)} could not be found.` };
  const members = await membersOf(transaction, placing);
  const takings = await searchHosts(core, transaction, placing);
  const context = { core, placing, members, takings };
  let left = views;
  for (const [name, fits] of filters) {
    const fitting = left.filter((view) => fits(view, context));
    if (fitting.length === 0 && fits === fitsDriver) return { why: whyNoDriver(placing) };
    if (fitting.length === 0) return { why: whyOf(name, left.length) };
    left = fitting;
  }
  const { check } = placing;
  const usable = left.filter(({ row }) => !(check ? check(row) : driverProblem(row, placing)));
  if (check !== undefined && usable.length === 0) return { why: whyIncompatible(left, check) };
  // If every host has a problem, the server fails on one of them with that host's explanation.
  const [best] = (usable.length > 0 ? usable : left).toSorted(
    (a, b) => weightOf(b, context) - weightOf(a, context),
  );
  if (best === undefined) return { why: whyOf('hosts', 0) };
  await setAllocations(transaction, consumerOf(placing), takingsOn(best.row.id, context));
  return { host: best.row.name, zone: best.zone };
}

function whyIncompatible(hosts: readonly HostView[], check: DestinationCheck): string {
  const reasons = hosts.slice(0, 3).map(({ row }) => `Host ${row.name}: ${check(row)}.`);
  return `No valid host was found. No host is compatible with the running server. ${reasons.join(' ')} Use a cold migration.`;
}

function whyNoDriver(placing: RequestSpec): string {
  const types = [...new Set([placing.driver ?? [], requestedTypes(placing)].flat())];
  const kind =
    types.length === 0
      ? 'virtual machines'
      : `hypervisor type ${types.join(' and ').slice(0, 255)}`;
  const needs = placing.needs?.length ? ` with the capabilities ${placing.needs.join(', ')}` : '';
  const uefi = placing.needs?.includes('uefi') ? ` ${uefiRemedy}` : '';
  return `No valid host was found. No available host has a driver for ${kind}${needs}. Choose another image or flavor, or add the driver to a host's setting compute.drivers.${uefi}`;
}

const whyOf = (filter: string, requested: number) =>
  `No valid host was found. There are not enough hosts available (${requested === 0 ? 'no compute host is registered' : `${filter} left none of ${requested}`}). Try another flavor or zone, or add capacity.`;

/** Host → the allocations on its provider tree. Undefined if the flavor needs no search. */
async function searchHosts(
  core: ComputeCore,
  transaction: Tx,
  { flavor, imageProperties = {} }: Pick<RequestSpec, 'flavor' | 'imageProperties'>,
  snapshot = (now: ProviderSnapshot) => now,
): Promise<ReadonlyMap<string, Allocations> | undefined> {
  const request = flavorRequest(flavor, imageProperties);
  if (request === undefined) return undefined;
  const candidates = findCandidates(snapshot(await readProviders(core, transaction)), request);
  return new Map(candidates.toReversed().map(({ rootId, takings }) => [rootId, takings]));
}

const takingsOn = (
  hostId: string,
  {
    placing: { flavor },
    takings,
  }: { readonly placing: Pick<RequestSpec, 'flavor'>; readonly takings: Context['takings'] },
): Allocations => takings?.get(hostId) ?? { [hostId]: resourcesOf(flavor) };

type Claimed = Pick<RequestSpec, 'serverId' | 'projectId' | 'userId' | 'flavor'>;

export const claimOf = (server: ServerRow): Claimed => ({
  serverId: server.id,
  projectId: server.project_id,
  userId: server.user_id,
  flavor: parseFlavor(server.flavor_json),
});

const consumerOf = ({ serverId, projectId, userId }: Claimed, type = 'INSTANCE') => ({
  id: serverId,
  projectId,
  userId,
  type,
});

/** Sets the server's allocations to its flavor on this host only, as when it returns there. */
export async function claim(
  core: ComputeCore,
  transaction: Tx,
  hostId: string,
  placing: Claimed & { readonly type?: 'INSTANCE' | 'MIGRATION' },
): Promise<void> {
  const takings = await searchHosts(core, transaction, placing, withoutUsage);
  const consumer = consumerOf(placing, placing.type);
  await setAllocations(transaction, consumer, takingsOn(hostId, { placing, takings }));
}

/** Ignores usage: released capacity may be taken, so a host can be overcommitted for a while. */
const withoutUsage = (snapshot: ProviderSnapshot): ProviderSnapshot => ({
  ...snapshot,
  providers: new Map([...snapshot.providers].map(([id, one]) => [id, { ...one, used: {} }])),
});

export async function release(transaction: Tx, serverId: string): Promise<void> {
  await dropAllocations(transaction, serverId);
}

interface Context {
  readonly core: ComputeCore;
  readonly placing: RequestSpec;
  /** Server ID → host, for the servers in the hints and the group. */
  readonly members: ReadonlyMap<string, string>;
  readonly takings: ReadonlyMap<string, Allocations> | undefined;
}

type Filter = (view: HostView, context: Context) => boolean;

const filters: readonly (readonly [name: string, fits: Filter])[] = [
  [
    'ComputeFilter',
    ({ row }, { core }) => row.disabled === 0 && isUp(core, row) && core.hosts.has(row.name),
  ],
  [
    'Host',
    ({ row }, { placing }) => placing.forcedHost === undefined || placing.forcedHost === row.name,
  ],
  ['Retry', ({ row }, { placing }) => placing.avoidHosts?.includes(row.name) !== true],
  [
    'AvailabilityZoneFilter',
    ({ zone }, { placing }) => placing.zone === null || placing.zone === zone,
  ],
  ['ImagePropertiesFilter', fitsDriver],
  [
    'Placement',
    (view, { placing, takings }) =>
      takings === undefined ? fitsResources(view, placing.flavor) : takings.has(view.row.id),
  ],
  ['AggregateInstanceExtraSpecsFilter', fitsSpecs],
  ['ServerGroupFilter', fitsGroup],
  ['HintFilter', fitsHints],
];

function fitsDriver({ row }: HostView, { placing }: Context): boolean {
  return findDriver(row, placing) !== undefined;
}

function fitsResources(view: HostView, flavor: FlavorSpec): boolean {
  return Object.entries(resourcesOf(flavor)).every(
    ([name, amount]) => (view.used[name] ?? 0) + amount <= (view.capacity[name] ?? 0),
  );
}

const specScope = 'aggregate_instance_extra_specs:';

function fitsSpecs(view: HostView, { placing }: Context): boolean {
  return Object.entries(placing.flavor.specs)
    .filter(([name]) => name.startsWith(specScope))
    .every(([name, expected]) =>
      view.aggregates.some((one) => {
        const metadata = JSON.parse(one.metadata_json) as Record<string, string>;
        return metadata[name.slice(specScope.length)] === expected;
      }),
    );
}

function fitsGroup({ row }: HostView, { placing, members }: Context): boolean {
  const { group } = placing;
  if (group === undefined) return true;
  const hosts = [...members.values()];
  const here = hosts.filter((host) => host === row.name).length;
  if (group.policy === 'affinity') return hosts.length === 0 || here > 0;
  if (group.policy !== 'anti-affinity') return true;
  const rules = JSON.parse(group.rules_json) as { readonly max_server_per_host?: number };
  return here < (rules.max_server_per_host ?? 1);
}

function fitsHints({ row }: HostView, { placing, members }: Context): boolean {
  const hostsOf = (name: string) =>
    idsOf(placing.hints[name]).flatMap((id) => members.get(id) ?? []);
  const same = hostsOf('same_host');
  if (same.length > 0 && !same.includes(row.name)) return false;
  return !hostsOf('different_host').includes(row.name);
}

const idsOf = (value: unknown): string[] =>
  typeof value === 'string' ? [value] : Array.isArray(value) ? value.map(String) : [];

async function membersOf(transaction: Tx, placing: RequestSpec): Promise<Map<string, string>> {
  const ids = [...idsOf(placing.hints.same_host), ...idsOf(placing.hints.different_host)];
  if (placing.group === undefined && ids.length === 0) return new Map();
  const rows = await transaction
    .selectFrom('compute_server')
    .select(['id', 'host', 'group_id'])
    .where('deleted_at_us', 'is', null)
    .where((where) =>
      where.or([
        where('group_id', '=', placing.group?.id ?? ''),
        ...(ids.length === 0 ? [] : [where('id', 'in', ids)]),
      ]),
    )
    .execute();
  const known = rows.filter((row) => row.id !== placing.serverId && row.host !== null);
  return new Map(known.map((row) => [row.id, row.host ?? '']));
}

/** Free capacity spreads servers out; a group's soft policy outweighs it. */
function weightOf(view: HostView, { placing, members }: Context): number {
  const left = (name: string) => 1 - (view.used[name] ?? 0) / Math.max(view.capacity[name] ?? 0, 1);
  const here = [...members.values()].filter((host) => host === view.row.name).length;
  const soft = { 'soft-affinity': 10, 'soft-anti-affinity': -10 }[placing.group?.policy ?? ''] ?? 0;
  return left('MEMORY_MB') + left('VCPU') + left('DISK_GB') / 4 + soft * here;
}
