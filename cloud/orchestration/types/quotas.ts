/**
 * A project's quotas in the compute, volume, network and load balancer services. The project's own
 * limits are recorded first. A limit that the stack no longer sets returns to that value, or else
 * to the default. Limits that it never set are left alone.
 */
import { at, isList, mapIn, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import { driftBetween } from './drift.ts';
import { resourceNotFoundFailure } from './entity.ts';
import { idOf } from './identity/accounts.ts';
import { inPlace, integer, mandatory, text } from './schema.ts';
import {
  done,
  type Progress,
  type Resource,
  type ResourceType,
  type Service,
  waiting,
} from './type.ts';

interface QuotaApi {
  readonly name: string;
  readonly service: Service;
  readonly path: string;
  /** Relative to the project's path. Without it, the defaults are at `defaults`. */
  readonly defaultsPath?: string;
  readonly entity: string;
  readonly limits: readonly string[];
}

const limitsOf = ({ project: _, ...limits }: ValueMap): ValueMap => limits;
const managedIn = ({ managed }: ValueMap): string[] => (isList(managed) ? managed.map(textOf) : []);

async function read(api: QuotaApi, resource: Resource, below: string): Promise<ValueMap> {
  const path = `${api.path}/${below}`;
  const answer = await resource.get(api.service, path);
  if (answer === undefined) throw resourceNotFoundFailure('project');
  return mapIn(at(answer, api.entity));
}

/** `own` has the limits that differ from the defaults. */
async function quotaOf(api: QuotaApi, resource: Resource, project: string) {
  const current = await read(api, resource, project);
  const defaults = await read(
    api,
    resource,
    api.defaultsPath ? `${project}/${api.defaultsPath}` : 'defaults',
  );
  const own = Object.entries(current).filter(
    ([name, limit]) => typeof limit === 'number' && limit !== at(defaults, name),
  );
  return { current, defaults, own: Object.fromEntries(own) };
}

async function write(api: QuotaApi, resource: Resource, project: string, limits: ValueMap) {
  const endpoint = { service: api.service, path: `${api.path}/${project}` };
  await resource.request({ ...endpoint, method: 'PUT', body: { [api.entity]: limits } });
}

/** The volume service refuses a limit below what is in use. */
async function floorsOf(api: QuotaApi, resource: Resource, project: string): Promise<ValueMap> {
  if (api.service !== 'volume') return {};
  const usage = Object.entries(await read(api, resource, `${project}?usage=true`));
  return Object.fromEntries(usage.map(([name, one]) => [name, mapIn(one).in_use ?? 0]));
}

/** Releases these limits in one request. */
async function restore(
  api: QuotaApi,
  resource: Resource,
  project: string,
  names: readonly string[],
) {
  const others = resource.othersWith(project).filter(({ type }) => type === api.name);
  const managedBy = (isDeleting: boolean) =>
    others.flatMap((one) => (one.isDeleting === isDeleting ? managedIn(one.data) : []));
  const released = names.filter((name) => !managedBy(false).includes(name));
  if (released.length === 0) return;
  const former = mapIn(resource.data.former);
  const { current, defaults, own } = await quotaOf(api, resource, project);
  const target = (name: string) => Number(at(former, name) ?? at(defaults, name));
  const changed = released.filter((name) => at(current, name) !== target(name));
  if (changed.length === 0) return;
  const leaving = [...released, ...managedBy(true)];
  const hasOwn = Object.keys(own).some((name) => !leaving.includes(name));
  if (!hasOwn && leaving.every((name) => at(former, name) === undefined)) {
    // No limit of its own remains, so the project follows the defaults and their changes again.
    await resource.delete(api.service, `${api.path}/${project}`);
    return;
  }
  const floors = await floorsOf(api, resource, project);
  const allowed = (name: string) =>
    target(name) < 0 ? -1 : Math.max(target(name), Number(at(floors, name) ?? 0));
  await write(
    api,
    resource,
    project,
    Object.fromEntries(changed.map((one) => [one, allowed(one)])),
  );
}

async function apply(api: QuotaApi, resource: Resource): Promise<Progress> {
  const project =
    resource.physicalId ?? (await idOf(resource, 'projects', resource.properties.project ?? ''));
  const limits = limitsOf(resource.properties);
  const [names, managed] = [Object.keys(limits), managedIn(resource.data)];
  const added = names.filter((name) => !managed.includes(name));
  if (added.length > 0) {
    const { own } = await quotaOf(api, resource, project);
    const others = resource.othersWith(project).filter(({ type }) => type === api.name);
    const formerOf = (name: string) => {
      const setter = [resource, ...others].find(({ data }) => managedIn(data).includes(name));
      const limit = at(setter === undefined ? own : mapIn(setter.data.former), name);
      return limit === undefined ? [] : [[name, limit] as const];
    };
    const all = [...managed, ...added];
    const former = Object.fromEntries(all.flatMap(formerOf));
    return waiting({ physicalId: project, data: { former, managed: all } });
  }
  await write(api, resource, project, limits);
  const dropped = managed.filter((name) => !names.includes(name));
  await restore(api, resource, project, dropped);
  return done({ data: { managed: names } });
}

function quotaType(api: QuotaApi): ResourceType {
  const limit = integer({ ...inPlace, constraints: [{ range: { min: -1 } }] });
  const properties = {
    project: text(mandatory),
    ...Object.fromEntries(api.limits.map((name) => [name, limit])),
  };
  const show = (resource: Resource) => read(api, resource, resource.physicalId ?? '');
  const set = (resource: Resource) => apply(api, resource);
  return {
    name: api.name,
    properties,
    attributes: {},
    show,
    create: set,
    update: set,
    reclaim: set,
    propertyConflict: (values) =>
      Object.keys(limitsOf(values)).length === 0
        ? `At least one of the following properties must be specified: ${api.limits.join(', ')}.`
        : undefined,
    remove: async (resource) => {
      const project = resource.physicalId;
      if (project === undefined) return done();
      const path = `/projects/${project}`;
      if ((await resource.get('identity', path)) !== undefined)
        await restore(api, resource, project, managedIn(resource.data));
      return done();
    },
    check: async (resource) => {
      await show(resource);
      return done();
    },
    drift: async (resource) =>
      driftBetween(properties, resource.properties, await show(resource), limitsOf),
  };
}

const quotaSets = { path: '/os-quota-sets', defaultsPath: 'defaults', entity: 'quota_set' };

export const quotaTypes: readonly ResourceType[] = [
  quotaType({
    ...quotaSets,
    name: 'OS::Nova::Quota',
    service: 'compute',
    limits: [
      ...['cores', 'fixed_ips', 'floating_ips', 'injected_file_content_bytes'],
      ...['injected_file_path_bytes', 'injected_files', 'instances', 'key_pairs'],
      ...['metadata_items', 'ram', 'security_group_rules', 'security_groups'],
      ...['server_group_members', 'server_groups'],
    ],
  }),
  quotaType({
    ...quotaSets,
    name: 'OS::Cinder::Quota',
    service: 'volume',
    limits: ['backup_gigabytes', 'backups', 'gigabytes', 'snapshots', 'volumes'],
  }),
  quotaType({
    name: 'OS::Octavia::Quota',
    service: 'load_balancer',
    path: '/v2/lbaas/quotas',
    entity: 'quota',
    limits: ['healthmonitor', 'listener', 'loadbalancer', 'member', 'pool'],
  }),
  quotaType({
    name: 'OS::Neutron::Quota',
    service: 'network',
    path: '/v2.0/quotas',
    defaultsPath: 'default',
    entity: 'quota',
    limits: [
      ...['floatingip', 'network', 'port', 'rbac_policy', 'router', 'security_group'],
      ...['security_group_rule', 'subnet', 'subnetpool'],
    ],
  }),
];
