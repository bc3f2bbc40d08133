/**
 * IAM users and access keys, which CloudFormation templates create so that servers can read their
 * stack. Here servers use the metadata address, so the keys are random and grant nothing.
 */
import { at } from '../../template/value.ts';
import { integer, list, mandatory, map, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

export const iamUser: ResourceType = {
  name: 'AWS::IAM::User',
  properties: {
    Groups: list(text()),
    LoginProfile: map({ Password: text(mandatory) }),
    Path: text(),
    Policies: list(),
  },
  attributes: {},
  create: async (resource) => done({ physicalId: resource.physicalName }),
  remove: async () => done(),
};

const hexOf = (resource: Resource, purpose: string): string =>
  resource.secretBytes(purpose, 16).toString('hex');

export const iamAccessKey: ResourceType = {
  name: 'AWS::IAM::AccessKey',
  properties: {
    Serial: integer(),
    Status: oneOf(['Active', 'Inactive'], { default: 'Active' }),
    UserName: text(mandatory),
  },
  attributes: {
    SecretAccessKey: 'Keypair secret key.',
    UserName: 'Username associated with the AccessKey.',
  },
  secret: { attribute: (name) => name !== 'UserName', data: 'secret' },
  create: async (resource) =>
    done({
      physicalId: hexOf(resource, 'access-key'),
      data: { secret: hexOf(resource, 'secret-key') },
    }),
  remove: async () => done(),
  attribute: async ({ properties, data }, name) =>
    at(name === 'UserName' ? properties : data, name === 'UserName' ? name : 'secret') ?? null,
};
