/** Containers of the key manager: named references to secrets. */
import { isList, isMap, mapsIn, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { list, mandatory, map, type Schema, text } from '../schema.ts';
import { done, type ResourceType } from '../type.ts';
import { get, keyManagerActions, service } from './references.ts';

/** `private_key_ref` is the member `private_key`. */
const membersOf = ({ name: _, secrets, ...references }: ValueMap): ValueMap[] => [
  ...mapsIn(secrets).map(({ name = '', ref = '' }) => ({
    name,
    secret_ref: ref,
  })),
  ...Object.entries(references).map(([name, ref]) => ({
    name: name.replace(/_ref$/, ''),
    secret_ref: ref,
  })),
];

const containerType = (name: string, type: string, members: Schema): ResourceType => ({
  ...keyManagerActions('container'),
  name,
  properties: { name: text(), ...members },
  attributes: {
    consumers: 'The services that have registered as users of the container.',
    container_ref: 'The URL of the container.',
    secret_refs: 'The URLs of its secrets, by name.',
    status: 'The status of the container.',
  },
  propertyConflict: (properties) => {
    const references = membersOf(properties).map(({ secret_ref: reference }) => reference);
    return new Set(references).size < references.length
      ? 'Duplicate refs are not allowed.'
      : undefined;
  },
  create: async (resource) => {
    const { properties } = resource;
    const body = { type, name: properties.name ?? null, secret_refs: membersOf(properties) };
    const answer = await resource.post(service, '/v1/containers', body);
    return done({ physicalId: textOf(answer?.container_ref ?? '') });
  },
  attribute: async (resource, attribute) => {
    const value = (await get(resource, 'container'))[attribute] ?? null;
    if (attribute !== 'secret_refs' || !isList(value)) return value;
    return Object.fromEntries(
      value.filter(isMap).map((one) => [textOf(one.name ?? ''), one.secret_ref ?? null]),
    );
  },
});

const privateKey = { private_key_passphrase_ref: text(), private_key_ref: text() };

export const secretContainers: readonly ResourceType[] = [
  containerType('OS::Barbican::GenericContainer', 'generic', {
    secrets: list(map({ name: text(mandatory), ref: text(mandatory) })),
  }),
  containerType('OS::Barbican::RSAContainer', 'rsa', { ...privateKey, public_key_ref: text() }),
  containerType('OS::Barbican::CertificateContainer', 'certificate', {
    ...privateKey,
    certificate_ref: text(),
    intermediates_ref: text(),
  }),
];
