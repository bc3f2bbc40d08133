/** Nova's security group proxy API (before 2.36), which some clients still use. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { type ComputeCaller, compute, parameter, projectOf, type Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { missing, refused } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { callService, neutronCall } from '../../service-calls.ts';
import {
  getProxied,
  type ProxyApi,
  proxyApiRoutes,
  proxyVersions,
  writeProxied,
} from './proxy-api.ts';

interface Rule {
  readonly id: string;
  readonly security_group_id: string;
  readonly direction: string;
  readonly protocol: string | null;
  readonly port_range_min: number | null;
  readonly port_range_max: number | null;
  readonly remote_ip_prefix: string | null;
  readonly remote_group_id: string | null;
  readonly ethertype: string;
}

interface Group {
  readonly id: string;
  readonly name: string;
  readonly description: string;
  readonly project_id: string;
  readonly security_group_rules: readonly Rule[];
}

const described = Type.Object({ name: fields.name, description: fields.optional(fields.text) });
const port = fields.optional(
  Type.Union([Type.Integer(), Type.String({ pattern: '^-?[0-9]{1,9}$' })]),
);
const newRule = Type.Object({
  parent_group_id: Type.String({ maxLength: 64 }),
  ip_protocol: fields.optional(Type.String({ maxLength: 16 })),
  from_port: port,
  to_port: port,
  cidr: fields.optional(Type.String({ maxLength: 64 })),
  group_id: fields.optional(Type.String({ maxLength: 64 })),
});

export function olderSecurityGroupRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [...groupRoutes(core), ...ruleRoutes(core)];
}

const groups: ProxyApi = {
  path: '/os-security-groups',
  policy: 'os_compute_api:os-security-groups',
  names: ['security_group', 'security_groups'],
  backend: {
    service: 'network',
    path: '/v2.0/security-groups',
    names: ['security_group', 'security_groups'],
  },
  missing: 'Security group not found.',
  deleted: 202,
  inUse: 'refused',
  query: (request) => {
    const all = request.query.get('all_tenants') !== null && request.caller?.isAdmin === true;
    return all ? '' : `?project_id=${projectOf(request)}`;
  },
  checkDelete: ({ name }) => {
    if (name === 'default') throw refused("Unable to delete system group 'default'");
  },
  views: async (core, request, rows) => {
    const groups = rows as unknown as readonly Group[];
    const names = await namesOf(core, request, groups);
    return groups.map((group) => view(group, names));
  },
};

function groupRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const { path, policy } = groups;
  const body = fields.object({ security_group: described });
  const specOf = ({ name, description }: Type.Static<typeof described>) => ({
    name,
    description: description ?? '',
  });
  return [
    ...proxyApiRoutes(core, groups),
    compute.post(path, {
      policy,
      versions: proxyVersions,
      body,
      handle: (request) => {
        const spec = specOf(request.body.security_group);
        return writeProxied(core, request, groups, { method: 'POST', spec });
      },
    }),
    compute.put(`${path}/:id`, {
      policy,
      versions: proxyVersions,
      body,
      handle: async (request) => {
        const { id } = await getProxied(core, request, groups);
        const spec = specOf(request.body.security_group);
        return await writeProxied(core, request, groups, { method: 'PUT', rest: `/${id}`, spec });
      },
    }),
  ];
}

function ruleRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const policy = 'os_compute_api:os-security-groups';
  const path = '/os-security-group-rules';
  return [
    compute.post(path, {
      policy,
      versions: proxyVersions,
      body: fields.object({ security_group_rule: newRule }),
      handle: async (request) => {
        const spec = request.body.security_group_rule;
        const isId = fields.isUuid(spec.parent_group_id);
        if (!isId) throw refused('Parent group id is not uuid');
        const { security_group_rule: created } = await callService(
          core,
          request,
          neutronCall('POST', '/security-group-rules', { security_group_rule: neutronRule(spec) }),
          'refused',
        );
        const rule = created as Rule;
        const group = { security_group_rules: [rule] };
        const names = await namesOf(core, request, [group]);
        return { body: { security_group_rule: ruleView(rule, names) } };
      },
    }),
    compute.delete(`${path}/:rule_id`, {
      policy,
      versions: proxyVersions,
      handle: async (request) => {
        const id = idIn(request, 'rule_id');
        await callService(core, request, neutronCall('DELETE', `/security-group-rules/${id}`));
        return { status: 202 };
      },
    }),
  ];
}

function idIn(request: Request, name: string): string {
  const id = parameter(request, name);
  if (fields.isUuid(id)) return id;
  throw missing(`Security group ${id.slice(0, 64)} not found.`);
}

function neutronRule(spec: Type.Static<typeof newRule>): object {
  const protocol = spec.ip_protocol?.toLowerCase() ?? null;
  if (protocol !== null && !['tcp', 'udp', 'icmp'].includes(protocol))
    throw refused(`Invalid IP protocol ${spec.ip_protocol}.`);
  const [from, to] = [spec.from_port, spec.to_port].map((value) =>
    value === undefined || value === null ? -1 : Number(value),
  ) as [number, number];
  const isPort = protocol === 'tcp' || protocol === 'udp';
  if (isPort && (from < 1 || to > 65_535 || from > to))
    throw refused(`Invalid port range ${from}:${to}. Valid TCP ports should be between 1-65535`);
  const cidr = spec.cidr ?? null;
  return {
    security_group_id: spec.parent_group_id,
    direction: 'ingress',
    ethertype: cidr?.includes(':') ? 'IPv6' : 'IPv4',
    ...(protocol === null ? {} : { protocol }),
    ...(from < 0 ? {} : { port_range_min: from }),
    ...(to < 0 ? {} : { port_range_max: to }),
    ...(spec.group_id ? { remote_group_id: spec.group_id } : { remote_ip_prefix: cidr }),
  };
}

async function namesOf(
  core: ComputeCore,
  request: Request,
  groups: readonly Pick<Group, 'security_group_rules'>[],
): Promise<ReadonlyMap<string, Group>> {
  const ids = new Set(
    groups.flatMap(({ security_group_rules: rules }) =>
      rules.flatMap(({ remote_group_id: id }) => (id === null ? [] : [id])),
    ),
  );
  if (ids.size === 0) return new Map();
  const query = new URLSearchParams([...ids].map((id): [string, string] => ['id', id]));
  const { security_groups: named } = (await callService(
    core,
    request,
    neutronCall('GET', `/security-groups?${query}`),
  )) as { readonly security_groups: readonly Group[] };
  return new Map(named.map((group) => [group.id, group]));
}

function view(group: Group, names: ReadonlyMap<string, Group>) {
  const rules = group.security_group_rules.filter(({ direction }) => direction === 'ingress');
  return {
    id: group.id,
    name: group.name,
    description: group.description,
    tenant_id: group.project_id,
    rules: rules.map((rule) => ruleView(rule, names)),
  };
}

function ruleView(rule: Rule, names: ReadonlyMap<string, Group>) {
  const remote = names.get(rule.remote_group_id ?? '');
  const any = rule.ethertype === 'IPv6' ? '::/0' : '0.0.0.0/0';
  // Nova shows a rule without ports as the protocol's full range.
  const [least, most] = rule.protocol === 'icmp' ? [-1, -1] : [1, 65_535];
  return {
    id: rule.id,
    parent_group_id: rule.security_group_id,
    ip_protocol: rule.protocol,
    from_port: rule.protocol === null ? null : (rule.port_range_min ?? least),
    to_port: rule.protocol === null ? null : (rule.port_range_max ?? most),
    ip_range: rule.remote_group_id === null ? { cidr: rule.remote_ip_prefix ?? any } : {},
    group: remote === undefined ? {} : { name: remote.name, tenant_id: remote.project_id },
  };
}
