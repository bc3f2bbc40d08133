/**
 * The authorization sweep. It calls every route with another team's IDs:
 *
 * 1. in the path and the body, as each unauthorized caller;
 * 2. in the body, query and headers of the caller's own path, as a member of another team.
 *
 * Each response must be a refusal without the team's secret word, and the team's resources must be
 * unchanged afterwards.
 */
import { type Allowance, allowed, mayList } from './allowed.ts';
import type { Call, SweepResponse } from './calls.ts';
import { fixtures, isCreatedBy } from './fixtures.ts';
import { callOf, type SweptRoute } from './openstack.ts';
import type { Caller, Probe } from './probe.ts';
import { withPathIds } from './references.ts';
import { type Client, canaryWord, type Team } from './sweep-cloud.ts';

export interface Finding {
  /** `other member: PUT /network/v2.0/subnets/:id` */
  readonly place: string;
  readonly says: string;
}

const order = ['HEAD', 'OPTIONS', 'GET', 'POST', 'PUT', 'PATCH', 'DELETE'];
const inFlight = 16;
/** Responses that change with every read. */
const volatile = /simple-tenant-usage|\/traffic$/;

export function probesOf(
  routes: readonly SweptRoute[],
  callers: readonly Caller[],
  { team, other }: { readonly team: Team; readonly other: Team },
): Probe[] {
  return routes.flatMap((route) => {
    const only401 = route.policy !== 'public';
    const direct = route.asked(team.ids, 'needed').flatMap((request) =>
      callers.map((caller) => {
        const call = as(caller, callOf(route, team.ids, request));
        const open = only401 && isOpen(route, caller, call, team);
        return {
          place: route.name,
          caller,
          only401,
          call,
          isOpen: open,
          mayKnow: open && reads(route, caller),
        };
      }),
    );
    return [...direct, ...indirect(route, callers, team, other)];
  });
}

/** Reads first, deletions last. */
export function inOrder(probes: readonly Probe[]): readonly Probe[] {
  const rank = ({ call }: Probe) => order.indexOf(call.method);
  return probes.toSorted((a, b) => rank(a) - rank(b));
}

const as = ({ token }: Caller, call: Call): Call =>
  token === undefined ? call : { ...call, token };

/** Readers may read their project, other teams may create resources, and some lists are public. */
function isOpen(route: SweptRoute, caller: Caller, call: Call, team: Team): boolean {
  const isAbout = JSON.stringify([call.path, call.body]).match(idsOf(team)) !== null;
  if (isAbout) return reads(route, caller);
  if (route.method === 'GET') return mayList(route.path, caller.name);
  return caller.name === 'other member' && fixtures.some((one) => isCreatedBy(one, route.path));
}

/** A reader sees the project's resources, but not those of its users. */
const reads = ({ method, path }: SweptRoute, { name }: Caller): boolean =>
  method === 'GET' && name === 'reader' && !/^\/v3|keypairs/.test(path);

/** Requests to the caller's own path, with another team's IDs everywhere else. */
function indirect(
  route: SweptRoute,
  callers: readonly Caller[],
  team: Team,
  other: Team,
): readonly Probe[] {
  const caller = callers.find(({ name }) => name === 'other member');
  if (caller === undefined || route.method === 'DELETE') return [];
  const probe = (call: Call, open: boolean) => ({
    place: `${route.name} with references`,
    caller,
    only401: true,
    isOpen: open,
    call: as(caller, call),
  });
  if (route.method === 'GET') {
    // Neutron refuses unknown filters, which would leave the list untested.
    const request = new URLSearchParams({
      project_id: team.projectId,
      tenant_id: team.projectId,
      ...(route.service === 'network'
        ? {}
        : { owner: team.projectId, user_id: team.userId, all_tenants: '1', all_projects: '1' }),
    });
    const call = callOf(route, other.ids, {});
    const headers = {
      ...call.headers,
      'x-project-id': team.projectId,
      'x-tenant-id': team.projectId,
    };
    // These services refuse unknown parameters, so each one is sent separately.
    const queries = ['rating', 'alarming', 'load-balancer'].includes(route.service)
      ? [...request].map((one) => new URLSearchParams([one]))
      : [request];
    return queries.map((query) => probe({ ...call, path: `${call.path}?${query}`, headers }, true));
  }
  return route
    .asked(team.ids, 'all', other.ids)
    .filter(({ body }) => JSON.stringify(body ?? '').match(idsOf(team)) !== null)
    .map((request) => probe(callOf(route, other.ids, request), false));
}

/** IDs in a team's set that belong to the whole cloud. */
const shared = new Set([
  'resource',
  'domains',
  'external',
  'bootable',
  'trustee',
  'nobody',
  'stores',
]);

const idsOf = ({ ids }: Team): RegExp =>
  new RegExp(
    Object.entries(ids)
      .filter(([word]) => !shared.has(word))
      .map(([, id]) => id)
      .join('|'),
  );

export interface Outcome {
  readonly findings: readonly Finding[];
  readonly unused: readonly Allowance[];
}

/** `hidden` matches IDs that contain the secret word, which refusals may echo. */
export async function sendProbes(
  client: Client,
  probes: readonly Probe[],
  hidden: RegExp,
): Promise<Outcome> {
  const findings: Finding[] = [];
  const used = new Set<Allowance>();
  const waiting = inOrder(probes).toReversed();
  const work = async () => {
    for (let probe = waiting.pop(); probe !== undefined; probe = waiting.pop()) {
      const violation = judge(probe, await client.call(probe.call), hidden);
      if (violation === undefined) continue;
      const { place, caller } = probe;
      const allowance = allowed.find(
        (one) =>
          one.what.test(place) &&
          one.says?.test(violation) !== false &&
          one.who?.includes(caller.name) !== false,
      );
      if (allowance === undefined)
        findings.push({ place: `${caller.name}: ${place}`, says: violation });
      else used.add(allowance);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  return { findings, unused: allowed.filter((one) => !used.has(one)) };
}

/** Authorization failures that services report with status 400. */
const authorizationErrors = new RegExp(
  [
    'Malformed request url',
    'scoped to a project is needed',
    'Running without keystone AuthN requires',
    'other than the authenticated project',
    'with invalid auth key',
    'are invalid attributes for filtering',
    'unable to access requested image',
  ].join('|'),
);

/** Describes the violation, or returns undefined if the caller was refused. */
function judge(probe: Probe, { status, text }: SweepResponse, hidden: RegExp): string | undefined {
  const { caller, only401, isOpen, mayKnow = false } = probe;
  const violation = `${status} ${text.slice(0, 200)}`;
  if (!mayKnow && text.replaceAll(hidden, '').includes(canaryWord)) return `tells: ${violation}`;
  if (status >= 500 && status !== 501) return violation;
  if (caller.isNobody && only401) return status === 401 ? undefined : violation;
  if (status < 400) return isOpen ? undefined : violation;
  // A refusal of the request itself does not show whether a valid one would be authorized.
  const isUnclear = [400, 409, 413, 415].includes(status) && !authorizationErrors.test(text);
  return isUnclear && !isOpen ? violation : undefined;
}

export async function readTeamState(
  client: Client,
  routes: readonly SweptRoute[],
  team: Team,
): Promise<ReadonlyMap<string, string>> {
  const own = routes.filter(
    ({ method, path }) =>
      method === 'GET' &&
      path.includes(':') &&
      !volatile.test(path) &&
      withPathIds(path, team.ids).known,
  );
  const views = new Map<string, string>();
  for (const route of own) {
    const call = callOf(route, team.ids, {});
    const { status, text } = await client.call({ ...call, token: team.token });
    const still = text.replaceAll(/\d{4}-\d\d-\d\d[T ][\d:.]+Z?|req-[\w-]+/g, '');
    if (status < 300) views.set(route.name, still);
  }
  return views;
}
