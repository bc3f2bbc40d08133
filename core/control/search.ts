/**
 * Searches all services by ID, name, address or request ID. Each service is called with the
 * caller's token, so the results contain only what the caller could list.
 */

import { Failure, isFailure } from '#common';
import { type ApiRequest, type Caller, type InProcessCall, type Route, routesFor } from '#core/api';
import type { AuditTrail } from '#core/journal';
import type { Operations } from '#core/operations';
import { auditView } from './journal.ts';
import { operationView } from './operations.ts';
import { callAsUser, type Json } from './service-calls.ts';

const route = routesFor<Caller>();

/** Finds a project's containers by name, if the caller may list them; supplied by `server/`. */
export type FindContainers = (
  caller: { readonly token: string; readonly projectId: string },
  text: string,
  limit: number,
) => Promise<readonly string[]>;

export interface SearchParts {
  readonly ask: InProcessCall;
  readonly operations: Pick<Operations, 'list'>;
  readonly audit: Pick<AuditTrail, 'list'>;
  readonly findContainers: FindContainers;
}

export interface ControlSearchHit {
  readonly id: string;
  readonly name: string;
  readonly project_id: string | null;
  readonly status: string | null;
}

type Request = ApiRequest<Caller, unknown>;

const hitsMax = 8;
const textMax = 255;

const patterns = {
  request: /^req-[0-9a-f-]{1,40}$/i,
  id: /^[0-9a-f]{8}-?([0-9a-f]{4}-?){3}[0-9a-f]{12}$/i,
  /** Also matches a prefix of an address. */
  address: /^(\d{1,3}(\.\d{0,3}){1,3}|[0-9a-f]{0,4}(:[0-9a-f]{0,4}){1,7})$/i,
};
type TextKind = 'request' | 'id' | 'address' | 'word';

interface SearchTarget {
  /** `{project}` is replaced by the caller's project. */
  readonly path: string;
  /** The response key of the list, or of the single resource. */
  readonly member: string;
  readonly version?: string;
  /** The query parameter for each kind of text; `/` puts the text into the path instead. */
  readonly by: Partial<Record<TextKind, string>>;
  readonly everywhere?: string;
}

const compute = 'compute 2.93';
const searchTargets: Readonly<Record<string, SearchTarget>> = {
  servers: {
    path: '/compute/v2.1/servers/detail',
    member: 'servers',
    version: compute,
    by: { id: 'uuid', word: 'name~', address: 'ip' },
    everywhere: 'all_tenants',
  },
  volumes: {
    path: '/volume/v3/volumes/detail',
    member: 'volumes',
    version: 'volume 3.70',
    by: { id: 'id', word: 'name~' },
    everywhere: 'all_tenants',
  },
  images: { path: '/image/v2/images', member: 'images', by: { id: 'id', word: 'name~' } },
  networks: { path: '/network/v2.0/networks', member: 'networks', by: { id: 'id', word: 'name~' } },
  floating_ips: {
    path: '/network/v2.0/floatingips',
    member: 'floatingips',
    by: { id: 'id', address: 'floating_ip_address~' },
  },
  stacks: {
    path: '/orchestration/v1/{project}/stacks',
    member: 'stacks',
    by: { id: 'id', word: 'name~' },
    everywhere: 'global_tenant',
  },
  secrets: {
    path: '/key-manager/v1/secrets',
    member: 'secrets',
    by: { id: '/', word: 'name~' },
  },
};

/** Searched only across all projects. */
const identityTargets: Readonly<Record<string, SearchTarget>> = {
  projects: {
    path: '/identity/v3/projects',
    member: 'projects',
    by: { id: '/', word: 'name__icontains' },
  },
  users: {
    path: '/identity/v3/users',
    member: 'users',
    by: { id: '/', word: 'name__icontains' },
  },
};

export function searchRoutes(parts: SearchParts): Route<Caller>[] {
  return [
    route.get('/v1/search', {
      policy: 'search:own',
      handle: async (request) => ({ body: await search(parts, request) }),
    }),
  ];
}

async function search(parts: SearchParts, request: Request) {
  const text = (request.query.get('q') ?? '').trim();
  if (text === '' || text.length > textMax || text.includes('\0')) {
    const detail = `q must be text of 1 to ${textMax} characters.`;
    throw new Failure('invalid', 'page-invalid', detail, { facts: { detail } });
  }
  const isAll = request.may('search:all');
  const textKind = textKindOf(text);
  const targets = Object.entries({ ...searchTargets, ...(isAll ? identityTargets : {}) });
  const finders = targets.flatMap(([kind, target]) => {
    // A version or a date looks like an address, too.
    const by = target.by[textKind] ?? (textKind === 'address' ? target.by.word : undefined);
    return by === undefined
      ? []
      : [[kind, () => searchIn(parts.ask, request, target, { by, text, isAll })] as const];
  });
  const more: Readonly<Record<TextKind, readonly (readonly [string, () => Promise<unknown[]>])[]>> =
    {
      request: [
        ['operations', () => operationsBy(parts, request, { name: 'request_id', text, isAll })],
        ...(isAll ? [['audit', () => auditBy(parts, text)] as const] : []),
      ],
      id: [['operations', () => operationsBy(parts, request, { name: 'id', text, isAll })]],
      address: [['containers', () => containersBy(parts, request, text)]],
      word: [['containers', () => containersBy(parts, request, text)]],
    };
  const failed: string[] = [];
  const results = await Promise.all(
    [...finders, ...more[textKind]].map(async ([kind, find]) => {
      try {
        return [kind, await find()] as const;
      } catch (error) {
        // A failed service does not hide the others' results; a forbidden service yields no
        // results.
        if (!isFailure(error) || error.kind === 'bug') throw error;
        if (error.kind !== 'denied' && error.kind !== 'missing') failed.push(kind);
        return [kind, []] as const;
      }
    }),
  );
  return { results: Object.fromEntries(results.filter(([, hit]) => hit.length > 0)), failed };
}

function textKindOf(text: string): TextKind {
  if (patterns.request.test(text)) return 'request';
  if (patterns.id.test(text)) return 'id';
  return patterns.address.test(text) ? 'address' : 'word';
}

interface SearchTerms {
  readonly by: string;
  readonly text: string;
  readonly isAll: boolean;
}

async function searchIn(
  ask: InProcessCall,
  request: Request,
  { path: template, member, version, everywhere }: SearchTarget,
  { by, text, isAll }: SearchTerms,
): Promise<ControlSearchHit[]> {
  const versioned = version === undefined ? {} : { version };
  const path = template.replace('{project}', request.caller?.projectId ?? '');
  if (by === '/') {
    const one = await callAsUser(ask, request, { path: `${path}/${encodeURIComponent(text)}` });
    return (refOf in one ? [one] : Object.values(one)).map((hit) => viewOf(hit as Json));
  }
  const query = new URLSearchParams({ [by]: text, limit: String(hitsMax) });
  if (isAll && everywhere !== undefined) query.set(everywhere, '1');
  const answer = await callAsUser(ask, request, { path: `${path}?${query}`, ...versioned });
  return ((answer[member] ?? []) as Json[]).slice(0, hitsMax).map(viewOf);
}

/** Barbican identifies a secret by a URL instead of an ID. */
const refOf = 'secret_ref';
const projectNames = [
  ...['project_id', 'tenant_id', 'os-vol-tenant-attr:tenant_id', 'owner', 'stack_user_project_id'],
];

function viewOf(hit: Json): ControlSearchHit {
  const text = (...names: string[]) =>
    names.map((name) => hit[name]).find((value) => typeof value === 'string' && value !== '');
  return {
    id: String(hit.id ?? text(refOf)).replace(/^.*\//, ''),
    name: String(text('name', 'stack_name', 'floating_ip_address') ?? ''),
    project_id: (text(...projectNames) ?? null) as string | null,
    status: (text('status', 'stack_status') ?? null) as string | null,
  };
}

async function operationsBy(
  { operations }: SearchParts,
  { caller }: Request,
  { name, text, isAll }: { readonly name: string; readonly text: string; readonly isAll: boolean },
) {
  const projectId = isAll ? undefined : (caller?.projectId ?? '');
  const query = new URLSearchParams({ [name]: text, limit: String(hitsMax) });
  return (await operations.list(query, { projectId })).rows.map(operationView);
}

const auditBy = async ({ audit }: SearchParts, requestId: string) =>
  (await audit.list({ requestId, limit: hitsMax })).map(auditView);

async function containersBy(
  { findContainers }: SearchParts,
  { caller, headers }: Request,
  text: string,
): Promise<ControlSearchHit[]> {
  const projectId = caller?.projectId;
  if (projectId === undefined) return [];
  const token = String(headers['x-auth-token']);
  const names = await findContainers({ token, projectId }, text, hitsMax);
  return names.map((name) => ({ id: name, name, project_id: projectId, status: null }));
}
