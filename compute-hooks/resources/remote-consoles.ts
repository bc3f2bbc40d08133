/** `POST /servers/{id}/remote-consoles`: issues a single-use console URL. */

import Type from 'typebox';
import type { Route } from '#core/api';
import { type ComputeCaller, callerOf, compute, parameter, type Request } from '../caller.ts';
import { consoleDevice, consoleKinds } from '../consoles/kinds.ts';
import { createConsoleToken, findConsole } from '../consoles/tokens.ts';
import type { ComputeCore } from '../core.ts';
import { conflicting, notFound, schemaInvalid } from '../failures.ts';
import * as fields from '../fields.ts';
import { requireCapability } from '../hosts/driver-choice.ts';
import { findServer, serverInPath, serverTarget } from '../rows.ts';
import { vmState } from '../status.ts';
import type { ServerRow } from '../tables.ts';
import { type Action, lazyValidator } from './actions/action.ts';

const protocols = ['vnc', 'spice', 'rdp', 'serial', 'mks'];

/** States in which the guest is powered on, even if paused. */
const running = ['active', 'paused', 'rescued', 'resized'];

export async function consoleUrl(
  core: ComputeCore,
  request: Request,
  server: ServerRow,
  type: string,
  protocol?: string,
): Promise<string> {
  const what = consoleDevice(type, protocol);
  await requireCapability(core.db, server, what);
  if (server.host === null || !running.includes(vmState(server)) || server.power === 'stopped')
    throw conflicting(`Instance ${server.id} is not ready`);
  const token = await createConsoleToken(core, {
    serverId: server.id,
    kind: type,
    standing: callerOf(request).standing,
  });
  if (what === 'serial') return `${core.consoleUrl.replace(/^http/, 'ws')}/serial?token=${token}`;
  return `${core.consoleUrl}/vnc_auto.html?path=${encodeURIComponent(`?token=${token}`)}`;
}

export function remoteConsoleRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    compute.post('/servers/:server_id/remote-consoles', {
      policy: 'os_compute_api:os-remote-consoles',
      versions: { from: '2.6' },
      target: serverTarget(core),
      body: fields.object({
        remote_console: fields.object({
          protocol: Type.Enum(protocols),
          type: Type.Enum(Object.keys(consoleKinds)),
        }),
      }),
      handle: async (request) => {
        const { protocol, type } = request.body.remote_console;
        if (protocol === 'mks' && request.minor < 8)
          throw schemaInvalid(`Invalid input for field/attribute protocol. Value: ${protocol}.`);
        const url = await consoleUrl(
          core,
          request,
          await serverInPath(core, request),
          type,
          protocol,
        );
        return { body: { remote_console: { protocol, type, url } } };
      },
    }),
    compute.get('/os-console-auth-tokens/:token', {
      policy: 'os_compute_api:os-console-auth-tokens',
      handle: async (request) => {
        const token = parameter(request, 'token');
        const row = await findConsole(core, token);
        const server = row && (await findServer(core.db, row.server_id));
        if (row === undefined || server === undefined) throw notFound('Token', token.slice(0, 64));
        const { hostname, port, protocol } = new URL(core.consoleUrl);
        const usual = protocol === 'https:' ? '443' : '80';
        return {
          body: {
            console: {
              instance_uuid: server.id,
              host: hostname,
              port: Number(port || usual),
              internal_access_path: null,
              ...(request.minor >= 99 ? { tls_port: null } : {}),
            },
          },
        };
      },
    }),
  ];
}

const older = (what: string): Action => ({
  policy: 'os_compute_api:os-remote-consoles',
  until: 5,
  whileLocked: true,
  check: lazyValidator(fields.object({ type: Type.String({ minLength: 1, maxLength: 64 }) })),
  run: async (core, request, row, { type }: { type: string }) => ({
    body: { console: { type, url: await consoleUrl(core, request, row, type, what) } },
  }),
});

export const olderConsoleActions: Readonly<Record<string, Action>> = {
  'os-getVNCConsole': older('vnc'),
  'os-getSPICEConsole': older('spice'),
  'os-getRDPConsole': older('rdp'),
  'os-getSerialConsole': older('serial'),
};
