/** `pileus invite` and `pileus maintenance` over HTTP. */
import Type from 'typebox';
import { type Caller, closedObject, type Route, routesFor } from '#core/api';
import type { OperatorCall } from './operator-calls.ts';

const route = routesFor<Caller>();

const Text = Type.Optional(Type.String({ minLength: 1, maxLength: 255 }));
const Invitation = closedObject({ machines: Type.Optional(Type.Integer()), host: Text });
const Maintenance = closedObject({ reason: Text, leave_servers: Type.Optional(Type.Boolean()) });

export function machineRoutes(call: OperatorCall): Route<Caller>[] {
  return [
    route.post('/v1/cloud/invitations', {
      policy: 'member:invite',
      body: Invitation,
      handle: async ({ body }) => ({
        status: 201,
        body: await call('member-invite', body),
        headers: { 'Cache-Control': 'no-store' },
      }),
    }),
    route.put('/v1/cloud/machines/:name/maintenance', {
      policy: 'machine:maintenance',
      body: Maintenance,
      handle: async ({ params: { name }, body: { reason, leave_servers: leaveServers } }) => {
        const maintenance = await call('maintenance-start', { name, reason, leaveServers });
        return { status: 202, body: { maintenance } };
      },
    }),
    route.delete('/v1/cloud/machines/:name/maintenance', {
      policy: 'machine:maintenance',
      handle: async ({ params: { name } }) => {
        await call('maintenance-end', { name });
        return { status: 204 };
      },
    }),
  ];
}
