/** Orders: keys that the key manager generates. */
import { mapsIn, textOf } from '../../template/value.ts';
import { inError } from '../entity.ts';
import { integer, mandatory, oneOf, text, unsupported } from '../schema.ts';
import { done, type ResourceType, waiting } from '../type.ts';
import { get, keyManagerActions, pathOf, service } from './references.ts';

const ofCertificates = text(unsupported('the key manager issues no certificates'));

export const order: ResourceType = {
  ...keyManagerActions('order'),
  name: 'OS::Barbican::Order',
  properties: {
    algorithm: text(mandatory),
    bit_length: integer(mandatory),
    ca_id: ofCertificates,
    expiration: text(),
    mode: text(),
    name: text(),
    pass_phrase: text(unsupported('the key manager does not encrypt keys with a passphrase')),
    payload_content_type: text(),
    profile: ofCertificates,
    request_data: ofCertificates,
    request_type: ofCertificates,
    source_container_ref: ofCertificates,
    subject_dn: ofCertificates,
    type: oneOf(['key', 'asymmetric'], mandatory),
  },
  attributes: {
    certificate: 'Null: the key manager issues no certificates.',
    container_ref: 'The URL of the container of an asymmetric key.',
    intermediates: 'Null: the key manager issues no certificates.',
    order_ref: 'The URL of the order.',
    private_key: 'The private key of an asymmetric key.',
    public_key: 'The public key of an asymmetric key.',
    secret_ref: 'The URL of a symmetric key.',
    status: 'The status of the order.',
  },
  create: async (resource) => {
    if (resource.physicalId === undefined) {
      const { type, ...meta } = resource.properties;
      const body = { type, meta };
      const answer = await resource.request({ service, method: 'POST', path: '/v1/orders', body });
      return waiting({ physicalId: textOf(answer?.order_ref ?? '') });
    }
    const { status, error_reason: reason = '' } = await get(resource, 'order');
    if (status !== 'ERROR') return status === 'ACTIVE' ? done() : waiting();
    const why = `The order failed: ${textOf(reason)}`;
    throw inError(why);
  },
  attribute: async (resource, name) => {
    const shown = await get(resource, 'order');
    if (!name.endsWith('_key') || shown.container_ref === undefined) return shown[name] ?? null;
    const { secret_refs: members } = await get(resource, 'container', shown.container_ref);
    const key = mapsIn(members).find((one) => one.name === name);
    if (key === undefined) return null;
    const path = `${pathOf('secrets', key.secret_ref)}/payload`;
    return (await resource.request({ service, method: 'GET', path, accept: '*/*' }))?.text ?? null;
  },
};
