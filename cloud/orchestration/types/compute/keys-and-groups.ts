/** Key pairs and server groups. */
import { at, isList, mapAt, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { checkExists, removeAt } from '../entity.ts';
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
    const own = mapAt(answer, 'keypair')?.private_key;
    return done({
      physicalId: textOf(name),
      ...(save === true && own !== undefined ? { data: { private_key: own } } : {}),
    });
  },
  remove: removeAt('compute', (id) => `/os-keypairs/${encodeURIComponent(id)}`),
  check: checkExists('key pair', pairOf),
  show: pairOf,
  secret: { attribute: (name) => name === 'private_key', data: 'private_key' },
  attribute: async (resource, name) =>
    name === 'private_key'
      ? (at(resource.data, 'private_key') ?? '')
      : (at((await pairOf(resource)) ?? {}, name) ?? null),
};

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
  remove: removeAt('compute', (id) => `/os-server-groups/${id}`),
  check: checkExists('group', groupOf),
  show: groupOf,
};
