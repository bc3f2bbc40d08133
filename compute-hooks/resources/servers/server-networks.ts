/** Plans a new server's ports from networks, existing ports, `auto` or `none`. */

import Type, { type Static } from 'typebox';
import { isFailure } from '#common';
import { unlessMissing } from '#core/operations';
import { findRow } from '#core/state';
import { callerOf, type Request } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { computeFailure, conflicting, refused, schemaInvalid } from '../../failures.ts';
import * as fields from '../../fields.ts';
import type { ServerPorts } from '../../neighbours.ts';
import type { PortRow, ServerRow } from '../../tables.ts';

const network = fields.object({
  uuid: Type.Optional(fields.uuid),
  port: fields.optional(fields.uuid),
  fixed_ip: Type.Optional(Type.String({ maxLength: 64 })),
  tag: Type.Optional(Type.String({ minLength: 1, maxLength: 60 })),
});
export const networksField = Type.Union([
  Type.Array(network, { maxItems: 32 }),
  Type.Enum(['auto', 'none']),
]);

export interface PortRequest {
  readonly portId: string | undefined;
  readonly networkId: string;
  readonly fixedIp: string | null;
  readonly tag: string | null;
}

export async function portsFor(
  core: ComputeCore,
  request: Request,
  spec: Static<typeof networksField> | undefined,
  plan: { readonly projectId: string; readonly many: boolean },
): Promise<PortRequest[]> {
  if (typeof spec === 'string' && request.minor < 37)
    throw schemaInvalid(
      `Invalid input for field/attribute networks. Value: ${spec}. '${spec}' is not of type 'array'`,
    );
  if (spec === 'none') return [];
  if (Array.isArray(spec) && spec.length > 0)
    return await Promise.all(spec.map((one) => named(core, request, one, plan)));
  if (request.minor >= 37 && spec === undefined)
    throw schemaInvalid("Invalid input for field 'server': 'networks' is a required property");
  if (core.ports === undefined) return [];
  try {
    const networks = await core.ports.networksFor(plan.projectId);
    return networks.map(({ id }) => ({
      portId: undefined,
      networkId: id,
      fixedIp: null,
      tag: null,
    }));
  } catch (error) {
    if (isFailure(error, 'conflict'))
      throw computeFailure(
        'refused-conflict',
        { why: 'Multiple possible networks found, use a Network ID to be more specific.' },
        error,
      );
    if (isFailure(error, 'missing')) return [];
    throw error;
  }
}

async function named(
  core: ComputeCore,
  request: Request,
  one: Static<typeof network>,
  plan: { readonly projectId: string; readonly many: boolean },
): Promise<PortRequest> {
  if (core.ports === undefined)
    throw computeFailure('not-implemented', {
      what: 'Attaching ports without the network service',
    });
  const tag = one.tag ?? null;
  if (one.port) {
    if (plan.many)
      throw refused(
        'A port cannot be attached to several servers. Specify a network, or create the servers one by one.',
      );
    const networkId = await networkOf(core.ports, plan.projectId, one.port);
    return { portId: one.port, networkId, fixedIp: null, tag };
  }
  if (one.uuid === undefined) throw refused("Bad networks format: missing 'uuid' or 'port'");
  if (one.fixed_ip !== undefined && plan.many)
    throw refused(
      'A fixed IP cannot be assigned to several servers. Omit fixed_ip, or create the servers one by one.',
    );
  await refuseForeign(core.ports, plan.projectId, one.uuid);
  if (one.fixed_ip !== undefined && !callerOf(request).isAdmin) {
    const choice = { projectId: plan.projectId, networkId: one.uuid, address: one.fixed_ip };
    const why = await core.ports.findAddressObjection(choice);
    if (why !== undefined) throw computeFailure('forbidden', { why });
  }
  return { portId: undefined, networkId: one.uuid, fixedIp: one.fixed_ip ?? null, tag };
}

async function refuseForeign(ports: ServerPorts, projectId: string, id: string): Promise<void> {
  try {
    await ports.checkNetwork(projectId, id);
  } catch (error) {
    if (isFailure(error, 'missing')) throw refused(`Network ${id} could not be found.`);
    throw error;
  }
}

async function networkOf(ports: ServerPorts, projectId: string, portId: string): Promise<string> {
  const port = await unlessMissing(ports.get(portId));
  if (port?.projectId !== projectId) throw portMissing(portId);
  if (port.deviceId !== '') throw portInUse(portId);
  return port.networkId;
}

const portMissing = (id: string) => refused(`Port id ${id} could not be found.`);
const portInUse = (id: string) => conflicting(`Port ${id} is still in use.`);

/** Adds a port to the server. An existing one is taken at once, so that a rival is refused. */
export async function insertPort(
  core: ComputeCore,
  transaction: Tx,
  server: ServerRow,
  port: Omit<PortRow, 'server_id' | 'made'>,
): Promise<void> {
  const { port_id: id } = port;
  // A server whose creation failed has given up its ports, but keeps their rows.
  if ((await findRow(transaction, 'compute_port', { port_id: id }, ['port_id'])) !== undefined)
    throw portInUse(id);
  const takes = port.adopted === 1 && server.host !== null;
  const device = { projectId: server.project_id, deviceId: server.id };
  try {
    if (takes) await core.ports?.claim(transaction, id, device);
  } catch (error) {
    if (isFailure(error, 'missing')) throw portMissing(id);
    throw isFailure(error) && error.code === 'port-in-use' ? portInUse(id) : error;
  }
  const row = { ...port, server_id: server.id, made: takes ? 1 : 0 };
  await transaction.insertInto('compute_port').values(row).execute();
}
