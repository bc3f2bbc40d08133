/** Projects, users, groups and roles, for administrators' templates. */
import { Failure } from '#common';
import { at, isList, isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { entityType } from '../entity.ts';
import { boolean, inPlace, list, map, needed, text } from '../schema.ts';
import type { Resource } from '../type.ts';

const identity = { service: 'identity', change: 'PATCH' } as const;
const domain = text({ ...inPlace, default: 'default' });
const described = { description: text({ ...inPlace, default: '' }), name: text(inPlace) };
const roles = list(map({ role: text(needed), project: text(), domain: text() }), inPlace);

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

/** Roles that it is to have; those that it has no more are taken back. */
export async function setRoles(
  thing: Resource,
  kind: 'users' | 'groups',
  id: string,
  properties = thing.properties,
  before = thing.before,
): Promise<void> {
  const wanted = await rolePaths(thing, kind, id, properties);
  for (const path of wanted) await thing.ask({ service: 'identity', method: 'PUT', path });
  for (const path of await rolePaths(thing, kind, id, before))
    if (!wanted.includes(path)) await thing.ask({ service: 'identity', method: 'DELETE', path });
}

/** Fails if a role or project does not exist. */
export const rolePaths = (thing: Resource, kind: string, id: string, { roles: given }: ValueMap) =>
  Promise.all(
    (isList(given) ? given.filter(isMap) : []).map((one) => placeOf(thing, kind, id, one)),
  );

async function placeOf(
  thing: Resource,
  kind: string,
  id: string,
  given: ValueMap,
): Promise<string> {
  const { role: named = '', project: within, domain: of = 'default' } = given;
  const place =
    within === undefined
      ? `domains/${textOf(of)}`
      : `projects/${await idOf(thing, 'projects', within)}`;
  return `/${place}/${kind}/${id}/roles/${await idOf(thing, 'roles', named)}`;
}

/** By id or name. */
export async function idOf(thing: Resource, many: string, named: Value): Promise<string> {
  const name = encodeURIComponent(textOf(named));
  if (
    (await thing.ask({ service: 'identity', method: 'GET', path: `/${many}/${name}` })) !==
    undefined
  )
    return name;
  const answer = await thing.ask({
    service: 'identity',
    method: 'GET',
    path: `/${many}?name=${name}`,
  });
  const found = answer && at(answer, many);
  const first = isList(found) ? found[0] : undefined;
  if (isMap(first)) return textOf(at(first, 'id') ?? '');
  throw new Failure(
    'invalid',
    'stack-validation',
    `There is no ${many.slice(0, -1)} ${textOf(named)}. Check its name or id`,
    { worded: true },
  );
}

export const group = entityType({
  ...identity,
  name: 'OS::Keystone::Group',
  entity: 'group',
  path: '/groups',
  properties: { ...described, domain, roles },
  attributes: {},
  body: ({ roles: _, ...rest }) => moved(rest, { domain: 'domain_id' }),
  after: (thing, id) => setRoles(thing, 'groups', id),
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
  after: async (thing, id) => {
    await setRoles(thing, 'users', id);
    await setGroups(thing, id);
  },
});

async function setGroups(thing: Resource, id: string): Promise<void> {
  const of = async ({ groups }: ValueMap) =>
    await Promise.all((isList(groups) ? groups : []).map((one) => idOf(thing, 'groups', one)));
  const wanted = await of(thing.properties);
  for (const one of wanted)
    await thing.ask({ service: 'identity', method: 'PUT', path: `/groups/${one}/users/${id}` });
  for (const one of await of(thing.before))
    if (!wanted.includes(one))
      await thing.ask({
        service: 'identity',
        method: 'DELETE',
        path: `/groups/${one}/users/${id}`,
      });
}
