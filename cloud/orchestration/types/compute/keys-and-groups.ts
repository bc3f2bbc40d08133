/** Key pairs and server groups. */
import { Failure } from '#common';
import { at, isList, isMap, mapAt, textOf, type ValueMap } from '../../template/value.ts';
import { boolean, list, mandatory, map, number, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

const compute = { service: 'compute' } as const;

export const keyPair: ResourceType = {
  name: 'OS::Nova::KeyPair',
  holds: {
    what: ({ save_private_key: isSaved, public_key: publicKey }) =>
      isSaved === true && publicKey === undefined ? 'the private key' : undefined,
  },
  properties: {
    name: text({ ...mandatory, constraints: [{ length: { min: 1, max: 255 } }] }),
    public_key: text(),
    save_private_key: boolean({ default: false }),
    type: oneOf(['ssh', 'x509']),
    user: text(),
  },
  attributes: {
    private_key: 'The private key if it has been saved.',
    public_key: 'The public key.',
  },
  create: async (resource) => {
    const {
      name = null,
      public_key: key,
      save_private_key: save,
      type,
      user,
    } = resource.properties;
    // Later microversions do not generate keys.
    const answer = await resource.request({
      ...compute,
      method: 'POST',
      path: '/os-keypairs',
      version: user === undefined ? '2.2' : '2.10',
      body: {
        keypair: {
          name,
          ...(key === undefined ? {} : { public_key: key }),
          ...(type === undefined ? {} : { type }),
          ...(user === undefined ? {} : { user_id: user }),
        },
      },
    });
    const created = answer && at(answer, 'keypair');
    const own = isMap(created) ? at(created, 'private_key') : undefined;
    return done({
      physicalId: textOf(name),
      ...(save === true && own !== undefined ? { data: { private_key: own } } : {}),
    });
  },
  remove: async (resource) => {
    if (resource.physicalId !== undefined)
      await resource.delete('compute', `/os-keypairs/${encodeURIComponent(resource.physicalId)}`);
    return done();
  },
  check: async (resource) => {
    if ((await pairOf(resource)) === undefined) throw missing('key pair');
    return done();
  },
  show: pairOf,
  secret: { attribute: (name) => name === 'private_key', data: 'private_key' },
  attribute: async (resource, name) =>
    name === 'private_key'
      ? (at(resource.data, 'private_key') ?? '')
      : (at((await pairOf(resource)) ?? {}, name) ?? null),
};

const missing = (what: string) =>
  new Failure(
    'missing',
    'resource-gone',
    `The ${what} no longer exists. Update the stack with --converge to re-create it`,
    { worded: true },
  );

async function pairOf(resource: Resource): Promise<ValueMap | undefined> {
  const name = encodeURIComponent(resource.physicalId ?? '');
  const answer = await resource.get('compute', `/os-keypairs/${name}`);
  return mapAt(answer, 'keypair');
}

const groupOf = async (resource: Resource): Promise<ValueMap | undefined> => {
  const answer = await resource.request({
    ...compute,
    method: 'GET',
    path: `/os-server-groups/${resource.physicalId}`,
    version: '2.64',
  });
  return mapAt(answer, 'server_group');
};

export const serverGroup: ResourceType = {
  name: 'OS::Nova::ServerGroup',
  properties: {
    name: text(),
    policies: list(text(), {
      default: ['anti-affinity'],
      constraints: [
        { allowed_values: ['anti-affinity', 'affinity', 'soft-anti-affinity', 'soft-affinity'] },
      ],
    }),
    rules: map({ max_server_per_host: number() }),
  },
  attributes: {},
  create: async (resource) => {
    const { name, policies, rules } = resource.properties;
    const answer = await resource.request({
      ...compute,
      method: 'POST',
      path: '/os-server-groups',
      version: '2.64',
      body: {
        server_group: {
          name: name ?? resource.physicalName,
          policy: (isList(policies) ? policies[0] : undefined) ?? null,
          ...(rules === undefined ? {} : { rules }),
        },
      },
    });
    return done({ physicalId: textOf(mapAt(answer, 'server_group')?.id ?? '') });
  },
  remove: async (resource) => {
    if (resource.physicalId !== undefined)
      await resource.delete('compute', `/os-server-groups/${resource.physicalId}`);
    return done();
  },
  check: async (resource) => {
    if ((await groupOf(resource)) === undefined) throw missing('group');
    return done();
  },
  show: groupOf,
};
