/** Lists, shows, updates and deletes servers. See also `create-server.ts` and `actions/`. */
import Type from 'typebox';
import {
  type ApiReply,
  closedObject,
  nextLinks,
  type Route,
  requestedSoftDeleteMs,
} from '#core/api';
import {
  type ComputeCaller,
  callerOf,
  compute,
  flagOf,
  parameter,
  type Request,
} from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { computeFailure, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { begin, type Initiator } from '../../operations.ts';
import { serverInPath, serverTarget } from '../../rows.ts';
import { inTurn } from '../../server-queue.ts';
import { updateServers } from '../../server-rows.ts';
import { softDeleteMs } from '../../soft-delete.ts';
import type { ServerRow } from '../../tables.ts';
import { listServers } from './server-list.ts';
import { hostStatus, loadServers, serverDetail, serverSummary, type View } from './server-views.ts';

const updateBody = closedObject({
  server: fields.object({
    name: Type.Optional(fields.name),
    'OS-DCF:diskConfig': Type.Optional(Type.Enum(['AUTO', 'MANUAL'])),
    accessIPv4: Type.Optional(Type.String({ maxLength: 64 })),
    accessIPv6: Type.Optional(Type.String({ maxLength: 64 })),
    description: fields.optional(fields.text),
    hostname: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
  }),
});

export async function serverReply(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
): Promise<View> {
  const [facts] = await loadServers(core, [row]);
  if (facts === undefined) throw refused('no such server');
  return serverDetail(core, request, facts, {
    alone: true,
    hostStatus: await hostStatus(core, row),
  });
}

/** The response to an update or rebuild, which has fewer fields than a GET before 2.75. */
export async function changedReply(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
): Promise<View> {
  const whole = await serverReply(core, request, row);
  if (request.minor >= 75) return whole;
  const shown = Object.entries(whole).filter(([name]) => !shownOnly.test(name));
  return { ...Object.fromEntries(shown), addresses: plainAddresses(whole.addresses) };
}

function plainAddresses(addresses: unknown): View {
  const lists = Object.entries(addresses as Record<string, readonly View[]>);
  return Object.fromEntries(
    lists.map(([name, list]) => [name, list.map(({ addr, version }) => ({ addr, version }))]),
  );
}

const shownOnly =
  /^(OS-EXT-|OS-SRV-USG:|os-extended-volumes:|config_drive$|key_name$|security_groups$|host_status$)/;

export function serverRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  return [
    compute.get('/servers', {
      policy: 'os_compute_api:servers:index',
      handle: async (request) =>
        pageReply(request, await listServers(core, request), async (rows) =>
          rows.map((row) => serverSummary(request, row)),
        ),
    }),
    compute.get('/servers/detail', {
      policy: 'os_compute_api:servers:detail',
      handle: async (request) =>
        pageReply(request, await listServers(core, request), async (rows) =>
          (await loadServers(core, rows)).map((facts) => serverDetail(core, request, facts)),
        ),
    }),
    compute.get('/servers/:server_id', {
      policy: 'os_compute_api:servers:show',
      target,
      handle: async (request) => ({
        body: { server: await serverReply(core, request, await serverInPath(core, request)) },
      }),
    }),
    compute.put('/servers/:server_id', {
      policy: 'os_compute_api:servers:update',
      target,
      body: updateBody,
      handle: async (request) => {
        const { server } = request.body;
        if (server.description !== undefined && request.minor < 19)
          throw refused('The field description requires microversion 2.19 or later');
        if (server.hostname !== undefined && request.minor < 90)
          throw refused('The field hostname requires microversion 2.90 or later');
        const row = await serverInPath(core, request);
        const set = {
          ...(server.name === undefined ? {} : { name: server.name.trim() }),
          ...(server.description === undefined ? {} : { description: server.description }),
          ...(server.hostname === undefined ? {} : { hostname: server.hostname }),
          ...(server.accessIPv4 === undefined
            ? {}
            : { access_ip_v4: fields.address(server.accessIPv4, 4) }),
          ...(server.accessIPv6 === undefined
            ? {}
            : { access_ip_v6: fields.address(server.accessIPv6, 6) }),
          ...(server['OS-DCF:diskConfig'] === undefined
            ? {}
            : { disk_config: server['OS-DCF:diskConfig'] }),
          updated_at_us: core.clock.latestUs(),
        };
        await updateServers(core.db, (server) => server('id', '=', row.id), set);
        return { body: { server: await changedReply(core, request, { ...row, ...set }) } };
      },
    }),
    compute.delete('/servers/:server_id', {
      policy: 'os_compute_api:servers:delete',
      target,
      handle: async (request) => {
        const restorable = flagOf(request.query.get('restorable'), 'restorable');
        const retiredMs = requestedSoftDeleteMs(request.query, refused);
        const attempt = () =>
          core.change(async (transaction) => {
            const row = await serverInPath(core, request, transaction);
            refuseLocked(request, row);
            if (row.made === 0) return await beginDelete(core, transaction, request, row);
            if (retiredMs !== undefined)
              return await beginRetire(core, transaction, request, row, retiredMs);
            await beginDeleteOrKeep(core, transaction, request, row, restorable);
          });
        // Only a final deletion preempts the running operation.
        const isFinal = retiredMs === undefined && softDeleteMs(core, restorable) === 0;
        await (isFinal ? attempt() : inTurn(core, parameter(request, 'server_id'), attempt));
        return { status: 204 };
      },
    }),
  ];
}

async function pageReply(
  request: Request,
  page: { readonly rows: readonly ServerRow[]; readonly next: string | undefined },
  views: (rows: readonly ServerRow[]) => Promise<View[]>,
): Promise<ApiReply> {
  const next = page.next === undefined ? {} : { servers_links: nextLinks(request, page.next) };
  return { body: { servers: await views(page.rows), ...next } };
}

/** Only an administrator may change a locked server. */
export function refuseLocked(request: Request, row: ServerRow): void {
  if (row.locked_by === null || callerOf(request).isAdmin) return;
  throw computeFailure('locked', { id: row.id });
}

/** Preempts any running operation. Idempotent. */
export async function beginDelete(
  core: ComputeCore,
  transaction: Tx,
  request: Initiator,
  row: ServerRow,
): Promise<void> {
  if (row.operation_id !== null && row.operation_kind === 'server.delete') return;
  await begin(core, transaction, request, {
    server: row,
    kind: 'server.delete',
    action: 'delete',
    workflow: 'server.delete',
    input: { serverId: row.id, before: row.operation_id },
    takesOver: true,
  });
}

/** If the request is for a restorable deletion, never deletes at once unless retention is off. */
async function beginDeleteOrKeep(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  row: ServerRow,
  restorable: boolean,
): Promise<void> {
  const forMs = softDeleteMs(core, restorable);
  if (forMs > 0 && row.mode === 'normal' && row.host !== null)
    return await beginSoftDelete(core, transaction, request, row);
  if (forMs === 0 || !restorable) return await beginDelete(core, transaction, request, row);
  // A shelved or rescued server cannot simply be restarted, but retiring it keeps its disks.
  if (row.mode !== 'soft-deleted') await beginRetire(core, transaction, request, row, forMs);
}

async function beginSoftDelete(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  row: ServerRow,
): Promise<void> {
  await begin(core, transaction, request, {
    server: row,
    kind: 'server.soft-delete',
    action: 'delete',
    workflow: 'server.change',
    input: { serverId: row.id, change: 'soft-delete', input: {} },
  });
}

async function beginRetire(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  row: ServerRow,
  retiredMs: number,
): Promise<void> {
  if (row.retired_until_us !== null && row.operation_id === null) return;
  // Until its resize is confirmed or reverted it has allocations on two hosts.
  if (row.mode === 'resized')
    throw computeFailure('wrong-state', {
      action: 'delete',
      id: row.id,
      what: 'vm_state',
      state: 'resized',
    });
  await begin(core, transaction, request, {
    server: row,
    kind: 'server.soft-delete',
    action: 'delete',
    workflow: 'server.change',
    input: { serverId: row.id, change: 'retire', input: { retiredMs } },
  });
}
