/** Secrets of the key manager. */
import { at, textOf, type ValueMap } from '../../template/value.ts';
import { gone } from '../entity.ts';
import { integer, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

const keys = { service: 'key_manager' } as const;

/** The service calls a secret by its address. */
const pathOf = ({ physicalId = '' }: Resource): string =>
  `/v1/secrets/${physicalId.slice(physicalId.lastIndexOf('/') + 1)}`;

const secretOf = async (thing: Resource): Promise<ValueMap | undefined> =>
  thing.physicalId === undefined
    ? undefined
    : await thing.ask({ ...keys, method: 'GET', path: pathOf(thing) });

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
  create: async (thing) => {
    const { payload, payload_content_type: type, ...rest } = thing.properties;
    const said =
      payload === undefined ? {} : { payload, payload_content_type: type ?? 'text/plain' };
    const made = await thing.ask({
      ...keys,
      method: 'POST',
      path: '/v1/secrets',
      body: { name: thing.physicalName, ...rest, ...said },
    });
    return done({ physicalId: textOf((made && at(made, 'secret_ref')) ?? '') });
  },
  remove: async (thing) => {
    if (thing.physicalId !== undefined)
      await thing.ask({ ...keys, method: 'DELETE', path: pathOf(thing) });
    return done();
  },
  check: async (thing) => {
    if ((await secretOf(thing)) === undefined) throw gone('secret');
    return done();
  },
  attribute: async (thing, name) => {
    if (name === 'status') return at((await secretOf(thing)) ?? {}, 'status') ?? null;
    const path = `${pathOf(thing)}/payload`;
    const answer = await thing.ask({ ...keys, method: 'GET', path, accept: 'text/plain' });
    return (answer && at(answer, 'text')) ?? null;
  },
};
