/**
 * Users and keys that CloudFormation's templates make for their servers, so that these may ask about their stack. Here a server asks at the metadata address,
 * where the network says which one it is: the keys are as random as others, and open nothing.
 */
import { at } from '../../template/value.ts';
import { integer, list, map, needed, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

export const iamUser: ResourceType = {
  name: 'AWS::IAM::User',
  properties: {
    Groups: list(text()),
    LoginProfile: map({ Password: text(needed) }),
    Path: text(),
    Policies: list(),
  },
  attributes: {},
  create: async (thing) => done({ physicalId: thing.physicalName }),
  remove: async () => done(),
};

const hexOf = (thing: Resource, purpose: string): string =>
  thing.secretBytes(purpose, 16).toString('hex');

export const iamAccessKey: ResourceType = {
  name: 'AWS::IAM::AccessKey',
  properties: {
    Serial: integer(),
    Status: oneOf(['Active', 'Inactive'], { default: 'Active' }),
    UserName: text(needed),
  },
  attributes: {
    SecretAccessKey: 'Keypair secret key.',
    UserName: 'Username associated with the AccessKey.',
  },
  secret: { attribute: (name) => name !== 'UserName', data: 'secret' },
  create: async (thing) =>
    done({
      physicalId: hexOf(thing, 'access-key'),
      data: { secret: hexOf(thing, 'secret-key') },
    }),
  remove: async () => done(),
  attribute: async ({ properties, data }, name) =>
    at(name === 'UserName' ? properties : data, name === 'UserName' ? name : 'secret') ?? null,
};
