/** `os-interface`: attaching, listing and detaching a server's ports. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { unlessMissing } from '#core/operations';
import { type ComputeCaller, compute, parameter, type Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { computeFailure, missing, refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { pluggedPorts } from '../guests/existing-ports.ts';
import type { ServerPort } from '../neighbours.ts';
import { awaitSuccess } from '../operations.ts';
import { portsOf, serverInPath, serverTarget } from '../rows.ts';
import type { ServerRow } from '../tables.ts';
import { type ChangeSpec, startChange, withIdleServer } from './actions/action.ts';
import { checkRoomFor } from './servers/device-count.ts';
import { insertPort, portsFor } from './servers/server-networks.ts';
import type { View } from './servers/server-views.ts';
import { refuseLocked } from './servers/servers.ts';

const attachBody = fields.object({
  interfaceAttachment: Type.Optional(
    fields.object({
      net_id: Type.Optional(fields.uuid),
      port_id: Type.Optional(fields.uuid),
      fixed_ips: Type.Optional(
        Type.Array(fields.object({ ip_address: Type.String({ maxLength: 64 }) }), {
          minItems: 1,
          maxItems: 1,
        }),
      ),
      tag: Type.Optional(Type.String({ minLength: 1, maxLength: 60 })),
    }),
  ),
});
const states = ['active', 'stopped', 'paused'];
const attaching: ChangeSpec = {
  action: 'attach_interface',
  kind: 'server.attach-port',
  change: 'attach-port',
  states,
};
const detaching: ChangeSpec = {
  action: 'detach_interface',
  kind: 'server.detach-port',
  change: 'detach-port',
  states,
};

const portMissing = (row: ServerRow, id: string) =>
  missing(`Instance ${row.id} does not have port ${id}`);

export function interfaceRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const path = '/servers/:server_id/os-interface';
  const policy = (name: string) => `os_compute_api:os-attach-interfaces:${name}`;
  const own = async (request: Request) => {
    const row = await serverInPath(core, request);
    const ports = await pluggedPorts(core, [row]);
    return { row, ports };
  };
  const thePort = async (request: Request) => {
    const { row, ports } = await own(request);
    const id = parameter(request, 'port_id');
    const port = ports.find((one) => one.id === id);
    if (port === undefined) throw portMissing(row, id);
    return { row, port };
  };
  return [
    compute.get(path, {
      policy: policy('list'),
      target,
      handle: async (request) => ({
        body: {
          interfaceAttachments: (await own(request)).ports.map((port) => viewOf(request, port)),
        },
      }),
    }),
    compute.get(`${path}/:port_id`, {
      policy: policy('show'),
      target,
      handle: async (request) => ({
        body: { interfaceAttachment: viewOf(request, (await thePort(request)).port) },
      }),
    }),
    compute.post(path, {
      policy: policy('create'),
      target,
      body: fields.nullable(attachBody),
      handle: async (request) => {
        const row = await serverInPath(core, request);
        refuseLocked(request, row);
        const port = await attach(core, request, row, request.body?.interfaceAttachment ?? {});
        return { body: { interfaceAttachment: viewOf(request, port) } };
      },
    }),
    compute.delete(`${path}/:port_id`, {
      policy: policy('delete'),
      target,
      handle: async (request) => {
        const { row, port } = await thePort(request);
        await withIdleServer(core, request, row, detaching, async (transaction, server) => {
          if (!(await portsOf(transaction, server.id)).some(({ port_id }) => port_id === port.id))
            throw portMissing(server, port.id);
          const input = { portId: port.id };
          await startChange(core, transaction, request, server, { ...detaching, input });
        });
        return { status: 202 };
      },
    }),
  ];
}

async function attach(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  spec: { net_id?: string; port_id?: string; fixed_ips?: { ip_address: string }[]; tag?: string },
): Promise<ServerPort> {
  const { ports } = core;
  if (ports === undefined) throw computeFailure('not-implemented', { what: 'Ports' });
  if (spec.net_id !== undefined && spec.port_id !== undefined)
    throw refused('Must not input both network_id and port_id');
  if (spec.fixed_ips !== undefined && spec.net_id === undefined)
    throw refused('Must input network_id when request IP address');
  const fixed = spec.fixed_ips?.[0]?.ip_address;
  const [portRequest] = await portsFor(
    core,
    request,
    spec.net_id === undefined && spec.port_id === undefined
      ? []
      : [
          {
            ...(spec.net_id === undefined ? {} : { uuid: spec.net_id }),
            ...(spec.port_id === undefined ? {} : { port: spec.port_id }),
            ...(fixed === undefined ? {} : { fixed_ip: fixed }),
            ...(spec.tag === undefined ? {} : { tag: spec.tag }),
          },
        ],
    { projectId: row.project_id, many: false },
  );
  if (portRequest === undefined)
    throw refused(
      'The project has no network to attach to the server. Create one, or specify net_id or port_id.',
    );
  const portId = portRequest.portId ?? core.newId();
  const id = await withIdleServer(core, request, row, attaching, async (transaction, server) => {
    await checkRoomFor(transaction, server.id, 'ports');
    const last = (await portsOf(transaction, server.id)).at(-1);
    await insertPort(core, transaction, server, {
      port_id: portId,
      position: (last?.position ?? -1) + 1,
      network_id: portRequest.networkId,
      adopted: portRequest.portId === undefined ? 0 : 1,
      fixed_ip: portRequest.fixedIp,
      tag: portRequest.tag,
    });
    const change = { ...attaching, input: { portId } };
    return await startChange(core, transaction, request, server, change);
  });
  // The response contains the port's address, so it waits for the attachment.
  await awaitSuccess(core, id, `Attaching port ${portId} to server ${row.id}`);
  const port = await unlessMissing(ports.get(portId));
  if (port !== undefined) return port;
  throw refused(`Port ${portId} was deleted while it was being attached. Attach another port.`);
}

function viewOf(request: Request, port: ServerPort): View {
  return {
    port_state: port.status,
    port_id: port.id,
    net_id: port.networkId,
    mac_addr: port.macAddress,
    fixed_ips: port.fixedIps.map((ip) => ({ subnet_id: ip.subnetId, ip_address: ip.address })),
    ...(request.minor >= 70 ? { tag: null } : {}),
  };
}
