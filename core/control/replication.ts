/** The replication state of a project's buckets and volumes, which S3 and Cinder do not expose. */
import { type ApiRequest, type Caller, type InProcessCall, type Route, routesFor } from '#core/api';
import type { CallResult } from './calls/call-table.ts';
import type { OperatorCall } from './cloud/operator-calls.ts';
import { callAsUser, type Json } from './service-calls.ts';

const route = routesFor<Caller>();
type Request = ApiRequest<Caller, unknown>;

interface Backlog {
  readonly error: string | null;
}

type RegionLine = CallResult<'region-status'>[number];

export function replicationRoutes(call: OperatorCall, ask: InProcessCall): Route<Caller>[] {
  const regionLines = () => call('region-status');
  return [
    route.get('/v1/replication/policies', {
      policy: 'region:list',
      handle: async () => ({ body: { policies: await call('policy-list') } }),
    }),
    route.get('/v1/replication/buckets/:name', {
      policy: 'replication:get',
      handle: async (request) => {
        const location = {
          account: `AUTH_${request.caller?.projectId}`,
          container: request.params.name,
        };
        const {
          policy,
          home,
          regions,
          leaving,
          missing = [],
        } = await call('policy-show', location);
        const resource = { kind: 'bucket', name: `${location.account}/${location.container}` };
        const copies = (await regionLines())
          .filter(({ name }) => regions.includes(name) || leaving.includes(name))
          .map((line) => ({
            // The region's lag is an upper bound for a bucket that it does not list.
            ...(findCopy(request, line, resource) ?? {
              region: line.name,
              state: line.state,
              lag_seconds: line.replication?.lag_seconds ?? null,
              lag_unknown: line.replication?.lag_unknown ?? false,
            }),
            leaving: leaving.includes(line.name),
          }));
        const rules = await call('replication-backlog', location);
        return { body: { policy, home, copies, missing, rules: backlogView(request, rules) } };
      },
    }),
    route.get('/v1/replication/volumes/:volume_id', {
      policy: 'replication:get',
      handle: async (request) => {
        const path = `/volume/v3/volumes/${encodeURIComponent(request.params.volume_id ?? '')}`;
        const { volume } = await callAsUser(ask, request, { path });
        const resource = { kind: 'volume', name: String((volume as Json | undefined)?.id) };
        const copies = (await regionLines()).flatMap(
          (line) => findCopy(request, line, resource) ?? [],
        );
        return { body: { copies } };
      },
    }),
  ];
}

function findCopy(
  request: Request,
  line: RegionLine,
  resource: { readonly kind: string; readonly name: string },
): Json | undefined {
  const entry = line.replication?.resources.find(
    ({ kind, name }) => kind === resource.kind && name === resource.name,
  );
  if (entry === undefined) return undefined;
  const { kind: _kind, name: _name, ...backlog } = entry;
  return { region: line.name, state: line.state, ...backlogView(request, backlog) };
}

/** Errors may name the operator's hosts, or objects that a bucket policy hides. */
const backlogView = (request: Request, backlog: Backlog): Json => ({
  ...backlog,
  failing: backlog.error !== null,
  error: request.may('cloud:get') ? backlog.error : null,
});
