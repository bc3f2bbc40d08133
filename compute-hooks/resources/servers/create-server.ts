/** `POST /servers`: creates one or more servers from an image or a volume. */

import Type, { type Static } from 'typebox';
import { isFailure } from '#common';
import { closedObject, type Route } from '#core/api';
import { findRow, insertRows } from '#core/state';
import {
  type ComputeCaller,
  callerOf,
  compute,
  flagOf,
  projectOf,
  type Request,
  requirePolicy,
} from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { computeFailure, refused, schemaInvalid } from '../../failures.ts';
import * as fields from '../../fields.ts';
import {
  embedFlavor,
  type FlavorSpec,
  quotaAmounts,
  resourcesOf,
} from '../../guests/flavor-spec.ts';
import { base64Pattern, filesJson, personality } from '../../guests/injected-files.ts';
import { checkUserData } from '../../guests/user-data.ts';
import { requireDriverAccess } from '../../hosts/container-access.ts';
import { checkSchedulable } from '../../hosts/driver-choice.ts';
import { type HostView, hostViews, withAllocation } from '../../hosts/host-views.ts';
import type { BootImage } from '../../neighbours.ts';
import { begin } from '../../operations.ts';
import { keepPassword, newPassword } from '../../passwords.ts';
import { checkGroupQuota, checkMetadataQuota, holdQuota } from '../../quotas.ts';
import { selectHost } from '../../scheduler.ts';
import { insertServer } from '../../server-rows.ts';
import type { GroupRow, ServerRow } from '../../tables.ts';
import { groupNamed } from '../actions/security-groups.ts';
import { requestedFlavor } from '../flavors.ts';
import { findKeypair } from '../keypairs.ts';
import { findImage } from './find-image.ts';
import {
  blockDevice,
  type DiskRequest,
  disksFor,
  isDevice,
  reserveVolume,
} from './server-disks.ts';
import { bootFirmware, driverRequest, storedDriver } from './server-driver.ts';
import { insertPort, networksField, type PortRequest, portsFor } from './server-networks.ts';
import { linksOf } from './server-views.ts';
import { dropVolumes, withVolumes } from './server-volumes.ts';

const hints = Type.Object({}, { additionalProperties: true });
const server = fields.object({
  name: fields.name,
  imageRef: Type.Optional(Type.String({ maxLength: 255 })),
  flavorRef: Type.Union([Type.String({ minLength: 1, maxLength: 255 }), Type.Integer()]),
  adminPass: Type.Optional(Type.String()),
  metadata: Type.Optional(fields.metadata),
  networks: Type.Optional(networksField),
  'OS-DCF:diskConfig': Type.Optional(Type.Enum(['AUTO', 'MANUAL'])),
  accessIPv4: Type.Optional(Type.String({ maxLength: 64 })),
  accessIPv6: Type.Optional(Type.String({ maxLength: 64 })),
  personality: Type.Optional(personality),
  availability_zone: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  block_device_mapping: Type.Optional(Type.Array(blockDevice, { maxItems: 64 })),
  block_device_mapping_v2: Type.Optional(Type.Array(blockDevice, { maxItems: 64 })),
  config_drive: fields.optional(fields.flag),
  key_name: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  min_count: Type.Optional(fields.count(1)),
  max_count: Type.Optional(fields.count(1)),
  return_reservation_id: Type.Optional(fields.flag),
  security_groups: Type.Optional(
    Type.Array(Type.Object({ name: Type.Optional(fields.name) }), { maxItems: 100 }),
  ),
  user_data: fields.optional(Type.String({ maxLength: 65_535, pattern: base64Pattern })),
  description: fields.optional(fields.text),
  tags: Type.Optional(
    Type.Array(Type.String({ minLength: 1, maxLength: 60, pattern: '^[^,/]*$' }), { maxItems: 50 }),
  ),
  trusted_image_certificates: fields.optional(Type.Array(Type.String({ maxLength: 255 }))),
  host: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  hypervisor_hostname: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  hostname: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 63,
      pattern: '^[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?$',
    }),
  ),
});
const createBody = closedObject({
  server,
  'os:scheduler_hints': Type.Optional(hints),
  'OS-SCH-HNT:scheduler_hints': Type.Optional(hints),
});
type ServerSpec = Static<typeof server>;

/** Field → the microversion that introduced it. */
const newer: Readonly<Record<string, number>> = {
  description: 19,
  tags: 52,
  trusted_image_certificates: 63,
  host: 74,
  hypervisor_hostname: 74,
  hostname: 90,
};

const bodyBytesMax = 262_144;

export function createServerRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    compute.post('/servers', {
      policy: 'os_compute_api:servers:create',
      body: createBody,
      bodyBytesMax,
      handle: async (request) => {
        const spec = request.body.server;
        refuseUnknown(request, spec);
        const plan = await planOf(core, request, spec, {
          ...request.body['OS-SCH-HNT:scheduler_hints'],
          ...request.body['os:scheduler_hints'],
        });
        const created = await makeAll(core, request, plan);
        for (const { id } of created) keepPassword(core, id, plan.adminPass);
        const [first] = created;
        if (flagOf(spec.return_reservation_id, 'return_reservation_id'))
          return { status: 202, body: { reservation_id: plan.reservationId } };
        if (first === undefined)
          throw refused('No server was created. Set min_count to at least 1.');
        const self = linksOf(request, 'servers', first.id);
        return {
          status: 202,
          headers: { Location: String(self[0]?.href) },
          body: {
            server: {
              id: first.id,
              links: self,
              'OS-DCF:diskConfig': first.disk_config,
              security_groups: plan.groups.map((name) => ({ name })),
              adminPass: plan.adminPass,
            },
          },
        };
      },
    }),
  ];
}

function refuseUnknown(request: Request, spec: ServerSpec): void {
  for (const [name, from] of Object.entries(newer))
    if (Reflect.get(spec, name) !== undefined && request.minor < from)
      throw schemaInvalid(`Additional properties are not allowed ('${name}' was unexpected)`);
  if (spec.personality !== undefined && request.minor >= 57)
    throw schemaInvalid("Additional properties are not allowed ('personality' was unexpected)");
  checkUserData(spec.user_data);
  if (spec.trusted_image_certificates)
    throw computeFailure('not-implemented', { what: 'Validation by trusted image certificates' });
  const forced = spec.host !== undefined || spec.hypervisor_hostname !== undefined;
  if (forced && !request.may('os_compute_api:servers:create:forced_host'))
    throw computeFailure('forbidden-action', {
      action: 'compute:servers:create:requested_destination',
    });
}

interface Plan {
  readonly spec: ServerSpec;
  readonly projectId: string;
  readonly userId: string;
  readonly flavor: FlavorSpec;
  readonly image: BootImage | undefined;
  readonly disks: readonly DiskRequest[];
  readonly ports: readonly PortRequest[];
  readonly key: { readonly name: string; readonly data: string } | undefined;
  readonly groups: readonly string[];
  readonly zone: string | null;
  readonly forcedHost: string | undefined;
  readonly group: GroupRow | undefined;
  readonly hints: Readonly<Record<string, unknown>>;
  readonly count: { readonly min: number; readonly max: number };
  readonly reservationId: string;
  readonly adminPass: string;
}

async function planOf(
  core: ComputeCore,
  request: Request,
  spec: ServerSpec,
  hintsOfRequest: Readonly<Record<string, unknown>>,
): Promise<Plan> {
  const projectId = projectOf(request);
  const { userId } = callerOf(request);
  const flavor = embedFlavor(await requestedFlavor(core, request, String(spec.flavorRef)));
  const image = spec.imageRef ? await findImage(core, request, spec.imageRef) : undefined;
  const count = countOf(core, spec);
  await checkMetadataQuota(core, projectId, spec.metadata ?? {});
  const groups = [...new Set((spec.security_groups ?? []).flatMap(({ name }) => name ?? []))];
  await refuseUnknownGroups(core, request, projectId, groups);
  const { zone, host } = zoneOf(request, spec);
  const mapped = [
    ...(spec.block_device_mapping ?? []),
    ...(spec.block_device_mapping_v2 ?? []),
  ].filter(isDevice);
  const many = count.max > 1;
  const ports = await portsFor(core, request, spec.networks, { projectId, many });
  const plan = { projectId, flavor, image, mapped, many, portCount: ports.length };
  return {
    spec,
    projectId,
    userId,
    flavor,
    image,
    disks: await disksFor(core, request, plan),
    ports,
    key: spec.key_name ? await keyOf(core, userId, spec.key_name) : undefined,
    groups: groups.length === 0 ? ['default'] : groups,
    zone,
    forcedHost: spec.host ?? spec.hypervisor_hostname ?? host,
    group: await groupOf(core, hintsOfRequest.group, projectId),
    hints: hintsOfRequest,
    count,
    adminPass: spec.adminPass ?? newPassword(core),
    reservationId: `r-${core.newId().replaceAll('-', '').slice(0, 8)}`,
  };
}

/** `default` is always accepted, because it is created with the first port. */
async function refuseUnknownGroups(
  core: ComputeCore,
  request: Request,
  project_id: string,
  names: readonly string[],
): Promise<void> {
  if (core.services === undefined) return;
  for (const name of names)
    try {
      if (name !== 'default') await groupNamed(core, request, { project_id }, name);
    } catch (error) {
      if (isFailure(error, 'missing')) throw refused(error.message);
      throw error;
    }
}

async function keyOf(core: ComputeCore, userId: string, name: string) {
  const row = await findKeypair(core.db, userId, name);
  if (row === undefined) throw refused('Invalid key_name provided.');
  return { name, data: row.public_key };
}

function countOf(core: ComputeCore, spec: ServerSpec) {
  const min = Number(spec.min_count ?? 1);
  const max = Number(spec.max_count ?? Math.max(min, 1));
  if (min < 1 || max < 1) throw refused('min_count and max_count must be at least 1');
  if (min > max) throw refused('min_count must be <= max_count');
  if (max > core.settings.createMax)
    throw refused(
      `At most ${core.settings.createMax} servers can be created per request. Lower max_count`,
    );
  return { min, max };
}

/** `zone:host:node`. Only administrators may name a host, or its node, which has the same name. */
function zoneOf(request: Request, spec: ServerSpec): { zone: string | null; host?: string } {
  const [zone = '', hostName, node] = (spec.availability_zone ?? '').split(':');
  const host = hostName || node;
  if (host) requirePolicy(request, 'os_compute_api:servers:create:forced_host');
  return { zone: zone === '' ? null : zone, ...(host ? { host } : {}) };
}

async function groupOf(core: ComputeCore, id: unknown, projectId: string) {
  if (id === undefined) return undefined;
  const row = await findRow(core.db, 'compute_group', { id: String(id), project_id: projectId });
  if (row === undefined)
    throw refused(`Instance group ${String(id).slice(0, 64)} could not be found.`);
  return row;
}

/** Creates as many servers as fit between `min_count` and `max_count`, in one transaction. */
async function makeAll(core: ComputeCore, request: Request, plan: Plan): Promise<ServerRow[]> {
  await requireDriverAccess(core, request, driverRequest(plan).driver);
  checkSchedulable(driverRequest(plan));
  await refuseUnknownTarget(core, plan);
  const { min, max } = plan.count;
  for (let count = max; ; count = Math.max(min, Math.floor(count / 2))) {
    const disks: DiskRequest[][] = [];
    try {
      // Volumes are created first, so that the transaction does not wait for another service.
      for (let at = 0; at < count; at++) {
        const serverName = nameOf(plan.spec, at, count);
        disks.push(await withVolumes(core, request, { disks: plan.disks, serverName }));
      }
      return await core.changeOf(plan.projectId, async (transaction) => {
        const created: ServerRow[] = [];
        let hosts = await hostViews(core, transaction);
        for (const [at, own] of disks.entries()) {
          const one = { plan: { ...plan, disks: own }, at, count, hosts };
          const row = await makeOne(core, transaction, request, one);
          if (row.host !== null) hosts = withAllocation(hosts, row.host, resourcesOf(plan.flavor));
          created.push(row);
        }
        return created;
      });
    } catch (error) {
      for (const own of disks) await dropVolumes(core, request, own);
      if (!isFailure(error) || error.code !== 'over-quota' || count === min) throw error;
    }
  }
}

async function refuseUnknownTarget(core: ComputeCore, plan: Plan): Promise<void> {
  const host = plan.spec.host ?? plan.spec.hypervisor_hostname;
  if (host !== undefined) {
    const hosts = core.db.selectFrom('compute_host').select('id').where('name', '=', host);
    if ((await hosts.executeTakeFirst()) === undefined)
      throw refused(`Compute host ${host.slice(0, 255)} could not be found.`);
  }
  if (plan.zone === null || plan.zone === core.settings.zone) return;
  const known = await findRow(core.db, 'compute_aggregate', { zone: plan.zone }, ['id']);
  if (known === undefined) throw refused('The requested availability zone is not available');
}

const nameOf = ({ name }: Plan['spec'], at: number, count: number): string =>
  count > 1 ? `${name.trim()}-${at + 1}` : name.trim();

interface Making {
  readonly plan: Plan;
  readonly at: number;
  readonly count: number;
  readonly hosts: readonly HostView[];
}

async function makeOne(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  { plan, at, count, hosts }: Making,
): Promise<ServerRow> {
  const firmware = await bootFirmware(core, transaction, plan);
  const row = { ...rowOf(core, plan, at, count), firmware };
  await holdQuota(
    core,
    transaction,
    { scope: plan.projectId, holder: row.id },
    quotaAmounts(plan.flavor),
  );
  if (plan.group !== undefined) await checkGroupQuota(core, transaction, plan.group);
  const placing = {
    serverId: row.id,
    projectId: plan.projectId,
    userId: plan.userId,
    ...driverRequest({ ...plan, firmware }),
    zone: plan.zone,
    group: plan.group,
    hints: plan.hints,
    ...(plan.forcedHost === undefined ? {} : { forcedHost: plan.forcedHost }),
  };
  const placed = await selectHost(core, transaction, placing, hosts);
  const stored: ServerRow =
    'why' in placed
      ? {
          ...row,
          operation_kind: 'server.create',
          failure: placed.why,
          failed_at_us: row.created_at_us,
        }
      : { ...row, ...placed, driver: storedDriver(hosts, placed.host, placing) };
  await insertServer(transaction, stored);
  await insertParts(core, transaction, stored, plan);
  if (stored.host !== null)
    await begin(core, transaction, request, {
      server: stored,
      kind: 'server.create',
      action: 'create',
      workflow: 'server.create',
      input: { serverId: row.id },
    });
  return stored;
}

async function insertParts(core: ComputeCore, transaction: Tx, server: ServerRow, plan: Plan) {
  const serverId = server.id;
  const created_at_us = core.clock.nowUs();
  const disks = plan.disks.map((disk, at) => {
    const id = core.newId();
    const volume_id = disk.volumeId ?? core.newId();
    const { kind, device, tag } = disk;
    return {
      id,
      server_id: serverId,
      kind,
      volume_id,
      device,
      boot_index: disk.bootIndex,
      size_gib: disk.sizeGib,
      source_id: disk.image?.volumeId ?? null,
      image_id: disk.image?.id ?? null,
      delete_on_termination: disk.deleteOnTermination ? 1 : 0,
      tag,
      connected: 0,
      attachment_id: null,
      created_at_us: created_at_us + at,
    };
  });
  if (disks.length > 0) await insertRows(transaction, 'compute_disk', disks);
  // The operation reserves new volumes when they are ready. A server without a host has none.
  for (const [at, disk] of disks.entries())
    if (disk.kind === 'volume' && plan.disks[at]?.newVolume === undefined && server.host !== null)
      await reserveVolume(core, transaction, server, disk);
  const ports = plan.ports.map((port, position) => ({
    port_id: port.portId ?? core.newId(),
    position,
    network_id: port.networkId,
    adopted: port.portId === undefined ? 0 : 1,
    fixed_ip: port.fixedIp,
    tag: port.tag,
  }));
  for (const port of ports) await insertPort(core, transaction, server, port);
}

function rowOf(core: ComputeCore, plan: Plan, at: number, count: number): ServerRow {
  const { spec, flavor, image, key } = plan;
  const id = core.newId();
  const now = core.clock.nowUs();
  const name = nameOf(spec, at, count);
  return {
    id,
    project_id: plan.projectId,
    user_id: plan.userId,
    name,
    hostname:
      spec.hostname === undefined
        ? hostnameOf(name, id)
        : count > 1
          ? `${spec.hostname}-${at + 1}`
          : spec.hostname,
    description: spec.description ?? null,
    flavor_id: flavor.id,
    flavor_json: JSON.stringify(flavor),
    image_id: image?.id ?? null,
    image_json: JSON.stringify(image?.properties ?? {}),
    key_name: key?.name ?? null,
    key_data: key?.data ?? null,
    user_data: spec.user_data || null,
    files_json: filesJson(spec.personality),
    config_drive: flagOf(spec.config_drive, 'config_drive') ? 1 : 0,
    metadata_json: JSON.stringify(spec.metadata ?? {}),
    tags_json: JSON.stringify([...new Set(spec.tags ?? [])]),
    zone: plan.zone,
    host: null,
    reservation_id: plan.reservationId,
    launch_index: at,
    access_ip_v4: fields.address(spec.accessIPv4 ?? '', 4),
    access_ip_v6: fields.address(spec.accessIPv6 ?? '', 6),
    disk_config: spec['OS-DCF:diskConfig'] ?? 'MANUAL',
    locked_by: null,
    locked_reason: null,
    power: 'running',
    mode: 'normal',
    group_id: plan.group?.id ?? null,
    groups_json: JSON.stringify(plan.groups),
    hints_json: JSON.stringify(plan.hints),
    before_json: '{}',
    made: 0,
    operation_id: null,
    operation_kind: null,
    failure: null,
    failed_at_us: null,
    created_at_us: now,
    updated_at_us: now,
    launched_at_us: null,
    password: null,
    retired_until_us: null,
    driver: null,
    firmware: null,
    rescue_firmware: null,
    deleted_at_us: null,
  };
}

export function hostnameOf(name: string, id: string): string {
  const plain = name
    .normalize('NFKD')
    .replace(/[ _]/g, '-')
    .replace(/[^\w.-]/g, '')
    .toLowerCase()
    .replace(/[.-]*$/, '')
    .replace(/^[.-]*/, '')
    .slice(0, 63);
  return plain === '' ? `Server-${id}` : plain;
}
