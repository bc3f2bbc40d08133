/** Settings of identity. */

import { declareSettings, type SettingsOf } from '#common';
import { regularExpression } from '#common/setting-parsers';

export const identitySettings = declareSettings({
  tokenLifetimeS: {
    type: 'integer',
    default: 14_400,
    min: 60,
    max: 604_800,
    about: 'Lifetime of a token.',
  },
  tokenKeyLifetimeS: {
    type: 'integer',
    default: 2_592_000,
    min: 3_600,
    max: 31_536_000,
    about:
      'A token signing key older than this is replaced; tokens it signed stay valid until they expire.',
  },
  verifiedTokensMax: {
    type: 'integer',
    default: 10_000,
    min: 0,
    max: 1_000_000,
    about: 'Size of the cache of verified tokens (about 1 KiB each).',
  },
  contextsMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about:
      'Size of the cache of names and roles, with one entry for each user and scope. Any identity change clears it.',
  },
  followMs: {
    type: 'integer',
    default: 500,
    min: 50,
    max: 60_000,
    about:
      'Interval at which an API node polls for changes that other nodes made to users, roles or revocations.',
  },
  passwordCostLog2: {
    type: 'integer',
    default: 15,
    min: 10,
    max: 20,
    about:
      'scrypt cost of new password hashes, as a power of two. 15 takes 32 MiB and about 0.1 s.',
  },
  passwordsInFlightMax: {
    type: 'integer',
    default: 2,
    min: 1,
    max: 64,
    about: 'Maximum number of passwords hashed concurrently, one thread each.',
  },
  passwordsWaitingMax: {
    type: 'integer',
    default: 1_024,
    min: 0,
    max: 100_000,
    about:
      'Maximum number of logins from one address that wait for password hashing. Beyond it, the account with the most gets 503.',
  },
  lockoutFailuresMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 1_000,
    about: 'Consecutive failed logins after which a user is locked out; 0 disables lockout.',
  },
  lockoutDurationS: {
    type: 'integer',
    default: 300,
    min: 1,
    max: 86_400,
    about: 'Duration of a lockout.',
  },
  passwordRegex: {
    type: 'text',
    default: '',
    parse: regularExpression((text) => new RegExp(`^(?:${text})`)),
    about:
      'JavaScript regular expression that new passwords must match; empty accepts any password.',
  },
  passwordRegexDescription: {
    type: 'text',
    default: '',
    about: 'Explanation of `passwordRegex`, shown to users whose password is rejected.',
  },
  passwordExpiresDays: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 36_500,
    about: 'Days after which a password must be changed; 0 for never.',
  },
  passwordMinimumAgeDays: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 3_650,
    about: 'Minimum number of days before users may change their own password again.',
  },
  passwordsUniqueLast: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 100,
    about: 'Number of previous passwords that a user cannot reuse; 0 allows reuse.',
  },
  passwordChangeOnFirstUse: {
    type: 'switch',
    default: false,
    about: 'Requires users to change a password that an administrator set before they can log in.',
  },
  inactiveDaysMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 36_500,
    about: 'Days without a login after which a user is disabled; 0 for never.',
  },
  administratorsNeedSecondFactor: {
    type: 'switch',
    default: false,
    about:
      'Users with the role admin must log in with a second factor, and enrol one at their next login.',
  },
  totpWindowsBefore: {
    type: 'integer',
    default: 1,
    min: 0,
    max: 10,
    about: 'Number of earlier 30 s windows in which a TOTP passcode is still accepted.',
  },
  receiptLifetimeS: {
    type: 'integer',
    default: 300,
    min: 10,
    max: 86_400,
    about: 'Lifetime of an auth receipt: the time to complete multi-factor authentication.',
  },
  allowExpiredS: {
    type: 'integer',
    default: 172_800,
    min: 0,
    max: 31_536_000,
    about:
      'Time after expiry during which services can still validate a token with `allow_expired`.',
  },
  redelegationsMax: {
    type: 'integer',
    default: 3,
    min: 0,
    max: 100,
    about: 'Maximum redelegation depth of a trust.',
  },
  federationAudience: {
    type: 'text',
    default: '',
    about:
      'The applications whose OpenID access tokens API clients may present, separated by commas: values of `aud`, `azp` or `client_id`. Empty means the clients in `single-sign-on.yaml`. `*` accepts every token of the provider, also opaque ones.',
  },
  limitModel: {
    type: 'choice',
    default: 'flat',
    choices: ['flat', 'strict_two_level'],
    about:
      'Enforcement model of unified limits. With `strict_two_level` a domain limits the sum of its projects; with `flat` each limit is independent.',
  },
  projectDepthMax: {
    type: 'integer',
    default: 5,
    min: 1,
    max: 16,
    about: 'Maximum depth of the project hierarchy, including the domain.',
  },
  listMax: {
    type: 'integer',
    default: 1_000,
    min: 1,
    max: 10_000,
    about: 'Maximum number of entries in one page of a listing.',
  },
});

export type IdentitySettings = SettingsOf<typeof identitySettings>;
