/** Flavors, volume types, volume type encryption and subnet pools. */
import { at, isEqual, isList, isMap, mapAt, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import { entityType, tags } from './entity.ts';
import { idOf } from './identity/accounts.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  number,
  oneOf,
  text,
} from './schema.ts';
import { done, type Resource, type ResourceType } from './type.ts';
import { hasOnlyRestorable } from './volume/restorable.ts';

export const flavor = entityType({
  name: 'OS::Nova::Flavor',
  entity: 'flavor',
  path: '/flavors',
  service: 'compute',
  properties: {
    disk: integer({ default: 0 }),
    ephemeral: integer({ default: 0 }),
    extra_specs: map(undefined, inPlace),
    flavorid: text(),
    is_public: boolean({ default: true }),
    name: text(),
    ram: integer(mandatory),
    rxtx_factor: number({ default: 1 }),
    swap: integer({ default: 0 }),
    tenants: list(text(), { ...inPlace, default: [] }),
    vcpus: integer(mandatory),
  },
  attributes: {
    extra_specs: 'Extra specs of the flavor in key-value pairs.',
    is_public: 'Whether the flavor is shared across all projects.',
  },
  body: ({ extra_specs: _, tenants: _tenants, ephemeral = 0, is_public, flavorid, ...rest }) => ({
    ...rest,
    'OS-FLV-EXT-DATA:ephemeral': ephemeral,
    'os-flavor-access:is_public': is_public ?? true,
    ...(flavorid === undefined ? {} : { id: flavorid }),
  }),
  after: async (resource, id) => {
    await setAccess(resource, {
      service: 'compute',
      path: `/flavors/${id}/action`,
      property: 'tenants',
      word: 'tenant',
      whenNone: [resource.stack.projectId],
    });
    const specs = at(resource.properties, 'extra_specs');
    const path = `/flavors/${id}/os-extra_specs`;
    if (isMap(specs) && Object.keys(specs).length > 0)
      await resource.post('compute', path, { extra_specs: specs }, 'specs');
    for (const name of removedKeys(resource, 'extra_specs', specs))
      await resource.delete('compute', `${path}/${encodeURIComponent(name)}`);
  },
  attribute: async (resource, name) => {
    const answer = await resource.request({
      service: 'compute',
      method: 'GET',
      path: `/flavors/${resource.physicalId}`,
      version: '2.61',
    });
    const field = name === 'is_public' ? 'os-flavor-access:is_public' : name;
    return at(mapAt(answer, 'flavor') ?? {}, field) ?? null;
  },
});

interface AccessApi {
  readonly service: 'compute' | 'volume';
  readonly path: string;
  readonly property: string;
  /** The term in the action's name and body, as in `addTenantAccess` with a `tenant`. */
  readonly word: 'tenant' | 'project';
  readonly whenNone: readonly string[];
}

/** Sets which projects may use a private flavor or volume type. */
async function setAccess(resource: Resource, api: AccessApi): Promise<void> {
  const { service, path, property, word, whenNone } = api;
  const projectsOf = async (from: ValueMap): Promise<readonly string[]> => {
    const named = at(from, property);
    if (at(from, 'is_public') !== false) return [];
    if (!isList(named) || named.length === 0) return whenNone;
    return await Promise.all(named.map((one) => idOf(resource, 'projects', one)));
  };
  const [before, after] = [
    await projectsOf(resource.before),
    await projectsOf(resource.properties),
  ];
  const changeAccess = async (verb: string, project: string) =>
    await resource.post(
      service,
      path,
      { [`${verb}${word === 'tenant' ? 'Tenant' : 'Project'}Access`]: { [word]: project } },
      `${verb}-${project}`,
    );
  for (const one of after) if (!before.includes(one)) await changeAccess('add', one);
  for (const one of before) if (!after.includes(one)) await changeAccess('remove', one);
}

function removedKeys(
  { before }: Resource,
  name: string,
  now: ValueMap[string] | undefined,
): string[] {
  const former = at(before, name);
  return isMap(former)
    ? Object.keys(former).filter((key) => !isMap(now) || at(now, key) === undefined)
    : [];
}

const volumeTypeEntity = entityType({
  name: 'OS::Cinder::VolumeType',
  entity: 'volume_type',
  path: '/types',
  service: 'volume',
  properties: {
    description: text(inPlace),
    is_public: boolean({ ...inPlace, default: true }),
    metadata: map(undefined, inPlace),
    name: text({ ...mandatory, ...inPlace }),
    projects: list(text(), { ...inPlace, default: [] }),
  },
  attributes: {},
  after: async (resource, id) => {
    await setAccess(resource, {
      service: 'volume',
      path: `/types/${id}/action`,
      property: 'projects',
      word: 'project',
      whenNone: [],
    });
    if (Object.keys(resource.before).length > 0) await changeSpecs(resource, id);
  },
  body: ({ metadata, projects: _, is_public: isPublic, ...rest }, resource) => ({
    ...rest,
    // Creation and update use different field names.
    ...(resource.physicalId === undefined
      ? { 'os-volume-type-access:is_public': isPublic ?? true }
      : { is_public: isPublic ?? true }),
    ...(metadata === undefined || resource.physicalId !== undefined
      ? {}
      : { extra_specs: metadata }),
  }),
});

async function changeSpecs(resource: Resource, id: string): Promise<void> {
  const { metadata: specs = {} } = resource.properties;
  if (isEqual(specs, resource.before.metadata ?? {})) return;
  const path = `/types/${id}/extra_specs`;
  if (!isEqual(specs, {})) await resource.post('volume', path, { extra_specs: specs }, 'specs');
  for (const name of removedKeys(resource, 'metadata', specs))
    await resource.delete('volume', `${path}/${encodeURIComponent(name)}`);
}

export const volumeType: ResourceType = {
  ...volumeTypeEntity,
  remove: async (resource) => {
    const { physicalId: id, properties } = resource;
    if (id === undefined || !(await hasOnlyRestorable(resource, id)))
      return await volumeTypeEntity.remove(resource);
    // Renaming frees the name at once, for a stack that is created again.
    const name = `${textOf(properties.name ?? '').slice(0, 200)}-retired-${id}`;
    const endpoint = { service: 'volume', path: `/types/${id}` } as const;
    await resource.request({ ...endpoint, method: 'PUT', body: { volume_type: { name } } });
    return done({ expiry: endpoint });
  },
};

const length = integer({ ...inPlace, constraints: [{ range: { min: 0 } }] });

export const subnetPool = entityType({
  name: 'OS::Neutron::SubnetPool',
  entity: 'subnetpool',
  path: '/v2.0/subnetpools',
  properties: {
    address_scope: text(inPlace),
    default_prefixlen: length,
    default_quota: length,
    max_prefixlen: length,
    min_prefixlen: length,
    is_default: boolean({ ...inPlace, default: false }),
    name: text(inPlace),
    prefixes: list(text(), { ...mandatory, ...inPlace, constraints: [{ length: { min: 1 } }] }),
    shared: boolean({ default: false }),
    tenant_id: text(),
    ...tags,
  },
  attributes: {},
  body: ({ address_scope: scope, ...rest }) => ({
    ...rest,
    ...(scope === undefined ? {} : { address_scope_id: scope }),
  }),
});

const ofType = ({ properties }: Resource) =>
  `/types/${textOf(at(properties, 'volume_type') ?? '')}/encryption`;

const encryption = async (resource: Resource): Promise<ValueMap | undefined> => {
  const answer = await resource.get('volume', ofType(resource));
  // The response is empty for a type without encryption.
  return answer === undefined || Object.keys(answer).length === 0 ? undefined : answer;
};

const encryptionBody = ({ properties }: Resource) => {
  const { volume_type: _, ...fields } = properties;
  return { encryption: fields };
};

/** A volume type has at most one encryption, which therefore uses the volume type's id. */
export const encryptedVolumeType: ResourceType = {
  name: 'OS::Cinder::EncryptedVolumeType',
  properties: {
    cipher: oneOf(['aes-xts-plain64', 'aes-cbc-essiv'], inPlace),
    control_location: oneOf(['front-end', 'back-end'], { ...inPlace, default: 'front-end' }),
    key_size: integer(inPlace),
    provider: text({ ...mandatory, ...inPlace }),
    volume_type: lookupProperty('cinder.vtype', mandatory),
  },
  attributes: {},
  create: async (resource) => {
    if ((await encryption(resource)) === undefined)
      await resource.post('volume', ofType(resource), encryptionBody(resource));
    return done({ physicalId: textOf(at(resource.properties, 'volume_type') ?? '') });
  },
  update: async (resource) => {
    const path = `${ofType(resource)}/provider`;
    await resource.put('volume', path, encryptionBody(resource));
    return done();
  },
  remove: async (resource) => {
    if (resource.physicalId === undefined) return done();
    const endpoint = { service: 'volume', path: `${ofType(resource)}/provider` } as const;
    if (await hasOnlyRestorable(resource, resource.physicalId)) return done({ expiry: endpoint });
    await resource.request({ ...endpoint, method: 'DELETE' });
    return done();
  },
  show: encryption,
};
