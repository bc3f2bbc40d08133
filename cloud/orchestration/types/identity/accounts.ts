/** Projects, roles, groups and users. */
import { at, isList, isMap, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { entityType, refused } from '../entity.ts';
import { boolean, inPlace, list, mandatory, map, text } from '../schema.ts';
import type { Resource } from '../type.ts';

const identity = { service: 'identity', change: 'PATCH' } as const;
const domain = text({ ...inPlace, default: 'default' });
const described = { description: text({ ...inPlace, default: '' }), name: text(inPlace) };
const roles = list(map({ role: text(mandatory), project: text(), domain: text() }), inPlace);

const moved = (properties: ValueMap, names: Readonly<Record<string, string>>): ValueMap =>
  Object.fromEntries(
    Object.entries(properties).map(([name, value]) => [at(names, name)?.toString() ?? name, value]),
  );

export const project = entityType({
  ...identity,
  name: 'OS::Keystone::Project',
  entity: 'project',
  path: '/projects',
  properties: {
    ...described,
    domain,
    parent: text(),
    enabled: boolean({ ...inPlace, default: true }),
    tags: list(text(), { ...inPlace, default: [] }),
  },
  attributes: {
    domain_id: 'Domain id for project.',
    enabled: 'Flag of enable project.',
    is_domain: 'Indicates whether the project also acts as a domain.',
    name: 'Project name.',
    parent_id: 'Parent project id.',
  },
  body: (properties) => moved(properties, { domain: 'domain_id', parent: 'parent_id' }),
});

export const role = entityType({
  ...identity,
  name: 'OS::Keystone::Role',
  entity: 'role',
  path: '/roles',
  properties: { name: text(inPlace), domain: text() },
  attributes: {},
  body: (properties) => moved(properties, { domain: 'domain_id' }),
});

export async function setRoles(
  resource: Resource,
  kind: 'users' | 'groups',
  id: string,
  properties = resource.properties,
  before = resource.before,
): Promise<void> {
  const desired = await rolePaths(resource, kind, id, properties);
  for (const path of desired) await resource.request({ service: 'identity', method: 'PUT', path });
  for (const path of await rolePaths(resource, kind, id, before))
    if (!desired.includes(path)) await resource.delete('identity', path);
}

export const rolePaths = (resource: Resource, kind: string, id: string, { roles }: ValueMap) =>
  Promise.all(mapsIn(roles).map((one) => rolePath(resource, kind, id, one)));

async function rolePath(
  resource: Resource,
  kind: string,
  id: string,
  assignment: ValueMap,
): Promise<string> {
  const { role: named = '', project: within, domain: of = 'default' } = assignment;
  const scope =
    within === undefined
      ? `domains/${textOf(of)}`
      : `projects/${await idOf(resource, 'projects', within)}`;
  return `/${scope}/${kind}/${id}/roles/${await idOf(resource, 'roles', named)}`;
}

export async function idOf(resource: Resource, many: string, named: Value): Promise<string> {
  const name = encodeURIComponent(textOf(named));
  if ((await resource.get('identity', `/${many}/${name}`)) !== undefined) return name;
  const answer = await resource.get('identity', `/${many}?name=${name}`);
  const matches = answer && at(answer, many);
  const first = isList(matches) ? matches[0] : undefined;
  if (isMap(first)) return textOf(at(first, 'id') ?? '');
  throw refused(`There is no ${many.slice(0, -1)} ${textOf(named)}. Check its name or id`);
}

export const group = entityType({
  ...identity,
  name: 'OS::Keystone::Group',
  entity: 'group',
  path: '/groups',
  properties: { ...described, domain, roles },
  attributes: {},
  body: ({ roles: _, ...rest }) => moved(rest, { domain: 'domain_id' }),
  after: (resource, id) => setRoles(resource, 'groups', id),
});

export const user = entityType({
  ...identity,
  name: 'OS::Keystone::User',
  entity: 'user',
  path: '/users',
  properties: {
    ...described,
    domain,
    roles,
    email: text(inPlace),
    password: text(inPlace),
    default_project: text(inPlace),
    enabled: boolean({ ...inPlace, default: true }),
    groups: list(text(), inPlace),
  },
  attributes: {
    default_project_id: 'Default project id for user.',
    domain_id: 'Domain id for user.',
    enabled: 'Flag of enable user.',
    name: 'User name.',
    password_expires_at: 'Show user password expiration time.',
  },
  body: ({ roles: _, groups: _groups, ...rest }) =>
    moved(rest, { domain: 'domain_id', default_project: 'default_project_id' }),
  after: async (resource, id) => {
    await setRoles(resource, 'users', id);
    await setGroups(resource, id);
  },
});

async function setGroups(resource: Resource, id: string): Promise<void> {
  const of = async ({ groups }: ValueMap) =>
    await Promise.all((isList(groups) ? groups : []).map((one) => idOf(resource, 'groups', one)));
  const desired = await of(resource.properties);
  for (const one of desired)
    await resource.request({
      service: 'identity',
      method: 'PUT',
      path: `/groups/${one}/users/${id}`,
    });
  for (const one of await of(resource.before))
    if (!desired.includes(one)) await resource.delete('identity', `/groups/${one}/users/${id}`);
}
