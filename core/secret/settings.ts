/** Settings of the key manager. */
import { declareSettings, type SettingsOf } from '#common';

const limit = (default_: number, about: string) =>
  ({
    type: 'integer',
    default: default_,
    min: -1,
    max: Number.MAX_SAFE_INTEGER,
    about: `${about}; -1 is unlimited.`,
  }) as const;

export const payloadBytesLimit = 65_536;

export const secretSettings = declareSettings({
  payloadBytesMax: {
    type: 'integer',
    default: 20_000,
    min: 1,
    max: payloadBytesLimit,
    about: 'Maximum payload size of a secret.',
  },
  limitDefault: {
    type: 'integer',
    default: 10,
    min: 1,
    max: 1_000,
    about: 'Default page size for secrets, containers and orders.',
  },
  limitMax: {
    type: 'integer',
    default: 100,
    min: 1,
    max: 1_000,
    about: 'Maximum page size for secrets, containers and orders.',
  },
  usersMax: {
    type: 'integer',
    default: 256,
    min: 1,
    max: 10_000,
    about: 'Maximum number of users in an ACL.',
  },
  membersMax: {
    type: 'integer',
    default: 100,
    min: 1,
    max: 1_000,
    about: 'Maximum number of secrets in a container.',
  },
  metadataMax: {
    type: 'integer',
    default: 128,
    min: 0,
    max: 10_000,
    about: 'Maximum number of metadata items per secret.',
  },
  secretsPerProject: limit(100_000, 'Default quota of secrets per project'),
  ordersPerProject: limit(100_000, 'Default quota of orders per project'),
  containersPerProject: limit(100_000, 'Default quota of secret containers per project'),
  consumersPerProject: limit(100_000, 'Default quota of secret consumers per project'),
});

export type SecretSettings = SettingsOf<typeof secretSettings>;
