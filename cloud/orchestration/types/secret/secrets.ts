/** Secrets of the key manager. */
import { at, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { checkExists, removeAt } from '../entity.ts';
import { integer, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

const keys = { service: 'key_manager' } as const;

/** A secret's physical id is its URL. */
const pathOf = (physicalId = ''): string =>
  `/v1/secrets/${physicalId.slice(physicalId.lastIndexOf('/') + 1)}`;

const secretOf = async (resource: Resource): Promise<ValueMap | undefined> =>
  resource.physicalId === undefined
    ? undefined
    : await resource.get('key_manager', pathOf(resource.physicalId));

export const secret: ResourceType = {
  name: 'OS::Barbican::Secret',
  holds: { what: () => 'the payload of the secret' },
  properties: {
    algorithm: text(),
    bit_length: integer({ constraints: [{ range: { min: 0 } }] }),
    expiration: text(),
    mode: text(),
    name: text(),
    payload: text(),
    payload_content_encoding: oneOf(['base64']),
    payload_content_type: oneOf(['text/plain', 'application/octet-stream']),
    secret_type: oneOf(['symmetric', 'public', 'private', 'certificate', 'passphrase', 'opaque'], {
      default: 'opaque',
    }),
  },
  attributes: {
    decrypted_payload: 'The decrypted secret payload.',
    status: 'The status of the secret.',
  },
  create: async (resource) => {
    const { payload, payload_content_type: type, ...rest } = resource.properties;
    const payloadFields =
      payload === undefined ? {} : { payload, payload_content_type: type ?? 'text/plain' };
    const created = await resource.post('key_manager', '/v1/secrets', {
      name: resource.physicalName,
      ...rest,
      ...payloadFields,
    });
    return done({ physicalId: textOf((created && at(created, 'secret_ref')) ?? '') });
  },
  remove: removeAt('key_manager', pathOf),
  check: checkExists('secret', secretOf),
  attribute: async (resource, name) => {
    if (name === 'status') return at((await secretOf(resource)) ?? {}, 'status') ?? null;
    const path = `${pathOf(resource.physicalId)}/payload`;
    const answer = await resource.request({ ...keys, method: 'GET', path, accept: 'text/plain' });
    return (answer && at(answer, 'text')) ?? null;
  },
};
