/** The credentials of a project, and share links. */
import Type from 'typebox';
import { Failure, parseIsoTime } from '#common';
import { type Caller, closedObject, type Route, routesFor } from '#core/api';
import { bucketOf } from './buckets.ts';
import type { CredentialView } from './calls/credential-call-table.ts';
import type { OperatorCall } from './cloud/operator-calls.ts';

const route = routesFor<Caller>();

/** Names of users are for administrators, and a policy may hide objects from a member. */
const anonymous = (view: CredentialView): CredentialView => ({
  ...view,
  name: null,
  object: null,
  readers: [],
  holder: { kind: view.holder.kind, id: '', name: null },
});

export const credentialRoutes = (call: OperatorCall): Route<Caller>[] => [
  route.get('/v1/credentials', {
    policy: 'credential:list',
    handle: async (request) => {
      const { caller, query } = request;
      const [container, volume, user] = ['bucket', 'volume', 'user'].map((one) => query.get(one));
      const isAdmin = request.may('credential:list_all');
      const all = await call(
        'credential-list',
        user && isAdmin
          ? { user }
          : {
              project: String(caller?.projectId),
              ...(container && { container }),
              ...(volume && { volume }),
            },
      );
      const isOthers = ({ holder }: CredentialView) =>
        !isAdmin && holder.kind === 'user' && holder.id !== caller?.userId;
      const shown = all.map((one) => (isOthers(one) ? anonymous(one) : one));
      const credentials = shown.filter(({ holder }) => isAdmin || !user || holder.id === user);
      return { body: { credentials } };
    },
  }),
  route.post('/v1/buckets/:name/links', {
    policy: 'share_link:create',
    body: closedObject({
      object: Type.String({ minLength: 1, maxLength: 1_024 }),
      expires_at: Type.String({ maxLength: 64 }),
    }),
    handle: async (request) => {
      const { object, expires_at } = request.body;
      const expiresAtUs = parseIsoTime(expires_at);
      const detail = 'expires_at must be a time, such as 2026-03-01T12:00:00Z';
      if (expiresAtUs === undefined)
        throw new Failure('invalid', 'body-invalid', detail, { facts: { detail } });
      const args = { ...bucketOf(request), object, expiresAtMs: Math.floor(expiresAtUs / 1_000) };
      return { status: 201, body: { link: await call('credential-link-create', args) } };
    },
  }),
  route.delete('/v1/links/:link_id', {
    policy: 'share_link:end',
    handle: async (request) => {
      const { project, requester } = bucketOf(request);
      await call('credential-link-end', { id: `${project}/${request.params.link_id}`, requester });
      return { status: 204 };
    },
  }),
];
