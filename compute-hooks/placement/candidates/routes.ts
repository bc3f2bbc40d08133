/** `GET /allocation_candidates`. */
import type { Route } from '#core/api';
import { type ComputeCaller, placement, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { refused } from '../../failures.ts';
import { capacityIn } from '../../hosts/inventories.ts';
import { placementFailure } from '../failures.ts';
import { groupIn, traitsOf } from '../query.ts';
import { uncachedReply } from '../replies.ts';
import { type Provider, type ProviderSnapshot, readProviders } from '../snapshot.ts';
import { type Candidate, findCandidates } from './find.ts';
import { type CandidateRequest, emptyFilter, type RequestGroup } from './request.ts';

/** Far more request groups than any real server needs. */
const groupsMax = 32;
const candidatesMax = 10_000;

export function candidateRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    placement.get('/allocation_candidates', {
      policy: 'placement:allocation_candidates:list',
      versions: { from: '1.10' },
      handle: async (request) => {
        const snapshot = await readProviders(core, core.db);
        const parsed = parseRequest(request, snapshot);
        const candidates = findCandidates(snapshot, parsed);
        return uncachedReply(core, request, {
          allocation_requests: candidates.map((one) => requestView(request, one)),
          provider_summaries: summariesOf(request, snapshot, candidates, parsed),
        });
      },
    }),
  ];
}

const wide: Readonly<Record<string, number>> = {
  limit: 16,
  group_policy: 25,
  root_required: 35,
  same_subtree: 36,
};
const ofGroup: Readonly<Record<string, number>> = {
  resources: 10,
  required: 17,
  member_of: 21,
  in_tree: 31,
};

function suffixesIn({ query, minor }: Request): string[] {
  const names = new Set<string>();
  const suffix = minor >= 33 ? '[a-zA-Z0-9_-]{1,64}' : minor >= 25 ? '[1-9][0-9]*' : '(?!)';
  const pattern = new RegExp(`^(resources|required|member_of|in_tree)(${suffix})?$`);
  for (const key of query.keys()) {
    const [, word = '', name = ''] = pattern.exec(key) ?? [];
    const since = Object.hasOwn(wide, key) ? wide[key] : ofGroup[word];
    if (since === undefined || minor < since)
      throw refused(
        `Invalid query string parameters: Additional properties are not allowed ('${key.slice(0, 255)}' was unexpected)`,
      );
    if (!Object.hasOwn(wide, key)) names.add(name);
  }
  if (names.size > groupsMax)
    throw refused(`The query has too many request groups. Use at most ${groupsMax}.`);
  return [...names];
}

function parseRequest(request: Request, snapshot: ProviderSnapshot): CandidateRequest {
  const { query, minor } = request;
  const groups = suffixesIn(request).map((name) => groupIn(request, name, snapshot));
  const sameSubtrees = subtreesIn(query);
  if (minor >= 36) checkEmptyGroups(groups, new Set(sameSubtrees.flat()));
  else refuseEmpty(groups);
  for (const { name, traits } of groups)
    for (const any of traits.all)
      if (any.every((trait) => traits.none.includes(trait)))
        throw refused(
          `Conflicting required and forbidden traits found in the following traits keys: required${name}: (${any.join(', ')})`,
        );
  const policy = query.get('group_policy');
  if (policy !== null && !['none', 'isolate'].includes(policy))
    throw refused(
      `Invalid query string parameters: '${policy.slice(0, 64)}' is not one of ['none', 'isolate']`,
    );
  if (policy === null && groups.filter(({ name }) => name !== '').length > 1)
    throw refused(
      'The "group_policy" parameter is required when specifying more than one "resources{N}" parameter.',
    );
  return {
    groups,
    sameSubtrees,
    isolate: policy === 'isolate',
    nested: minor >= 29,
    rootTraits: rootTraitsIn(request, snapshot),
    limit: limitIn(query),
  };
}

function limitIn(query: URLSearchParams): number {
  const text = query.get('limit');
  if (text === null) return candidatesMax;
  if (!/^[1-9]\d*$/.test(text))
    throw refused(
      `Invalid query string parameters: '${text.slice(0, 64)}' does not match '^[1-9][0-9]*$'`,
    );
  return Math.min(Number(text), candidatesMax);
}

function rootTraitsIn({ query, minor }: Request, snapshot: ProviderSnapshot) {
  const texts = query.getAll('root_required');
  const [text] = texts;
  if (text === undefined) return emptyFilter;
  if (texts.length > 1)
    throw placementFailure(
      'query.duplicate_key',
      "Query parameter 'root_required' may be specified only once.",
    );
  const marks = traitsOf(text, Math.min(minor, 38), snapshot);
  const both = marks.all.flat().filter((trait) => marks.none.includes(trait));
  if (both.length === 0) return marks;
  throw placementFailure(
    'query.bad_value',
    `Conflicting required and forbidden traits found in root_required: ${both.join(', ')}`,
  );
}

function subtreesIn(query: URLSearchParams): string[][] {
  const lists = query
    .getAll('same_subtree')
    .map((text) => text.split(',').map((one) => one.trim()));
  if (lists.some((names) => names.includes('')))
    throw placementFailure(
      'query.bad_value',
      'Empty string (unsuffixed group) can not be specified in `same_subtree` ',
    );
  return lists;
}

const isEmpty = ({ resources }: RequestGroup) => Object.keys(resources).length === 0;

/** A group without resources is valid only as an anchor in `same_subtree`. */
function checkEmptyGroups(groups: readonly RequestGroup[], inSubtrees: ReadonlySet<string>): void {
  if (groups.every(isEmpty))
    throw placementFailure(
      'query.missing_value',
      'There must be at least one resources or resources[$S] parameter.',
    );
  const alone = groups.filter((group) => isEmpty(group) && !inSubtrees.has(group.name));
  if (alone.length > 0)
    throw placementFailure(
      'query.bad_value',
      `Resourceless suffixed group request should be specified in \`same_subtree\` query param: bad group(s) - ${alone.map(({ name }) => name || "''").join(', ')}.`,
    );
  const names = groups.map(({ name }) => name);
  const unknown = [...inSubtrees].filter((name) => !names.includes(name));
  if (unknown.length > 0)
    throw placementFailure(
      'query.bad_value',
      `Real suffixes should be specified in \`same_subtree\`: ${unknown.join(', ').slice(0, 255)} not found in ${names.join(', ')}.`,
    );
}

function refuseEmpty(groups: readonly RequestGroup[]): void {
  const [first] = groups.filter(isEmpty);
  if (groups.length > 0 && first === undefined) return;
  throw refused(
    groups.length === 0
      ? 'At least one request group (`resources` or `resources{$S}`) is required.'
      : `All request groups must specify resources. resources${first?.name} is missing.`,
  );
}

function requestView({ minor }: Request, { takings, mappings }: Candidate) {
  const each = Object.entries(takings);
  if (minor < 12)
    return {
      allocations: each.map(([uuid, resources]) => ({ resource_provider: { uuid }, resources })),
    };
  return {
    allocations: Object.fromEntries(each.map(([id, resources]) => [id, { resources }])),
    ...(minor >= 34 ? { mappings } : {}),
  };
}

/** Covers whole trees in the microversions that have nested providers. */
function summariesOf(
  request: Request,
  { providers }: ProviderSnapshot,
  candidates: readonly Candidate[],
  query: CandidateRequest,
) {
  const used = new Set(candidates.flatMap(({ takings }) => Object.keys(takings)));
  const roots = new Set([...used].map((id) => providers.get(id)?.rootId));
  const requested = new Set(query.groups.flatMap(({ resources }) => Object.keys(resources)));
  const listed = [...providers.values()].filter(({ id, rootId }) =>
    query.nested ? roots.has(rootId) : used.has(id),
  );
  return Object.fromEntries(listed.map((one) => [one.id, summaryView(request, one, requested)]));
}

function summaryView({ minor }: Request, provider: Provider, requested: ReadonlySet<string>) {
  const resources = Object.entries(provider.inventories)
    .filter(([name]) => minor >= 27 || requested.has(name))
    .map(([name, inventory]) => [
      name,
      { capacity: capacityIn(inventory), used: provider.used[name] ?? 0 },
    ]);
  return {
    resources: Object.fromEntries(resources),
    ...(minor >= 17 ? { traits: [...provider.traits] } : {}),
    ...(minor >= 29
      ? { parent_provider_uuid: provider.parentId, root_provider_uuid: provider.rootId }
      : {}),
  };
}
