/**
 * Asks every route as everybody who must not, with another team's ids:
 *
 * 1. in the path and the body, as each caller;
 * 2. in body, query and headers behind a path of one's own, as a member of another team.
 *
 * What is answered must be a refusal and must not hold the team's secret word; and afterwards the team must see what it had, as it was.
 */
import { type Allowance, allowed, mayList } from './allowed.ts';
import type { Caller } from './callers.ts';
import { makes, things } from './fixtures.ts';
import { callOf, type Place } from './openstack.ts';
import { filled } from './references.ts';
import { type Answer, type Call, type Client, secretWord, type Team } from './world.ts';

export interface Finding {
  /** `other member: PUT /network/v2.0/subnets/:id` */
  readonly place: string;
  readonly says: string;
}

export interface Probe {
  readonly place: string;
  readonly caller: Caller;
  readonly call: Call;
  /** Who is nobody gets 401 and nothing else. */
  readonly only401: boolean;
  /** What this caller may ask: an answer is right. */
  readonly isOpen: boolean;
  /** … with the team's secret word in it. */
  readonly mayKnow?: boolean;
}

const order = ['HEAD', 'OPTIONS', 'GET', 'POST', 'PUT', 'PATCH', 'DELETE'];
const inFlight = 16;
/** What is counted anew each time it is looked at. */
const restless = /simple-tenant-usage/;

export function probesOf(
  places: readonly Place[],
  callers: readonly Caller[],
  { team, other }: { readonly team: Team; readonly other: Team },
): Probe[] {
  const probes = places.flatMap((place) => {
    const only401 = place.policy !== 'public';
    const direct = place.asked(team.ids, 'needed').flatMap((asked) =>
      callers.map((caller) => {
        const call = as(caller, callOf(place, team.ids, asked));
        const open = only401 && isOpen(place, caller, call, team);
        return {
          place: place.name,
          caller,
          only401,
          call,
          isOpen: open,
          mayKnow: open && reads(place, caller),
        };
      }),
    );
    return [...direct, ...indirect(place, callers, team, other)];
  });
  return probes;
}

/** Looks first, deletions last. */
export function inOrder(probes: readonly Probe[]): readonly Probe[] {
  const rank = ({ call }: Probe) => order.indexOf(call.method);
  return probes.toSorted((a, b) => rank(a) - rank(b));
}

const as = ({ token }: Caller, call: Call): Call =>
  token === undefined ? call : { ...call, token };

/** Readers read what is their project's, members of another team make things of their own, and some lists are for all. */
function isOpen(place: Place, caller: Caller, call: Call, team: Team): boolean {
  const isAbout = JSON.stringify([call.path, call.body]).match(idsOf(team)) !== null;
  if (isAbout) return reads(place, caller);
  if (place.method === 'GET') return mayList(place.path, caller.name);
  return caller.name === 'other member' && things.some((one) => makes(one, place.path));
}

/** What is a project's, not what is its members'. */
const reads = ({ method, path }: Place, { name }: Caller): boolean =>
  method === 'GET' && name === 'reader' && !/^\/v3|keypairs/.test(path);

/** A path of one's own, and another's ids wherever else an id may stand. */
function indirect(
  place: Place,
  callers: readonly Caller[],
  team: Team,
  other: Team,
): readonly Probe[] {
  const caller = callers.find(({ name }) => name === 'other member');
  if (caller === undefined || place.method === 'DELETE') return [];
  const probe = (call: Call, open: boolean) => ({
    place: `${place.name} with references`,
    caller,
    only401: true,
    isOpen: open,
    call: as(caller, call),
  });
  if (place.method === 'GET') {
    // Neutron refuses filters that it does not know, and then has shown nothing.
    const asked = new URLSearchParams({
      project_id: team.projectId,
      tenant_id: team.projectId,
      ...(place.service === 'network'
        ? {}
        : { owner: team.projectId, user_id: team.userId, all_tenants: '1', all_projects: '1' }),
    });
    const call = callOf(place, other.ids, {});
    const headers = {
      ...call.headers,
      'x-project-id': team.projectId,
      'x-tenant-id': team.projectId,
    };
    // These refuse a request with any argument that they do not know, so each is sent alone.
    const queries = ['rating', 'alarming', 'load-balancer'].includes(place.service)
      ? [...asked].map((one) => new URLSearchParams([one]))
      : [asked];
    return queries.map((query) => probe({ ...call, path: `${call.path}?${query}`, headers }, true));
  }
  return place
    .asked(team.ids, 'all', other.ids)
    .filter(({ body }) => JSON.stringify(body ?? '').match(idsOf(team)) !== null)
    .map((asked) => probe(callOf(place, other.ids, asked), false));
}

/** What is the cloud's, though it stands among a team's. */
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
  /** Allowances that nothing needed. */
  readonly unused: readonly Allowance[];
}

/** `hidden` are ids that hold the secret word: they come back in refusals. */
export async function ask(
  client: Client,
  probes: readonly Probe[],
  hidden: RegExp,
): Promise<Outcome> {
  const findings: Finding[] = [];
  const used = new Set<Allowance>();
  const waiting = inOrder(probes).toReversed();
  const work = async () => {
    for (let probe = waiting.pop(); probe !== undefined; probe = waiting.pop()) {
      const says = judge(probe, await client.call(probe.call), hidden);
      if (says === undefined) continue;
      const { place, caller } = probe;
      const allowance = allowed.find(
        (one) =>
          one.what.test(place) &&
          one.says?.test(says) !== false &&
          one.who?.includes(caller.name) !== false,
      );
      if (allowance === undefined) findings.push({ place: `${caller.name}: ${place}`, says });
      else used.add(allowance);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  return { findings, unused: allowed.filter((one) => !used.has(one)) };
}

/** Refusals of who asks, or for whom, that services say with a 400. */
const otherWords = new RegExp(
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

/** What is wrong with an answer; undefined for a refusal of who asks. */
function judge(probe: Probe, { status, text }: Answer, hidden: RegExp): string | undefined {
  const { caller, only401, isOpen, mayKnow = false } = probe;
  const says = `${status} ${text.slice(0, 200)}`;
  if (!mayKnow && text.replaceAll(hidden, '').includes(secretWord)) return `tells: ${says}`;
  if (status >= 500 && status !== 501) return says;
  if (caller.isNobody && only401) return status === 401 ? undefined : says;
  if (status < 400) return isOpen ? undefined : says;
  // Said of the request, not of who sends it: then nobody knows what a better one would get.
  const isUnclear = [400, 409, 413, 415].includes(status) && !otherWords.test(text);
  return isUnclear && !isOpen ? says : undefined;
}

/** What the team sees of its own, thing by thing. */
export async function seen(
  client: Client,
  places: readonly Place[],
  team: Team,
): Promise<ReadonlyMap<string, string>> {
  const own = places.filter(
    ({ method, path }) =>
      method === 'GET' &&
      path.includes(':') &&
      !restless.test(path) &&
      filled(path, team.ids).known,
  );
  const found = new Map<string, string>();
  for (const place of own) {
    const call = callOf(place, team.ids, {});
    const { status, text } = await client.call({ ...call, token: team.token });
    const still = text.replaceAll(/\d{4}-\d\d-\d\d[T ][\d:.]+Z?|req-[\w-]+/g, '');
    if (status < 300) found.set(place.name, still);
  }
  return found;
}
