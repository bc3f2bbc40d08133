/** The key manager's failures, with Barbican's messages and status codes. */
import {
  type Dialect,
  entryWithMessage,
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
} from '#core/api';

export { conflict, invalid, missing } from '#core/api';

export const secretFailures = {
  ...frameworkFailures,
  ...genericFailures,
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: (facts) =>
      `${facts.action} attempt not allowed - please review your user/project privileges`,
  },
  forbidden: entryWithMessage('denied', 403),
  'schema-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Provided object does not match schema: ${facts.detail}`,
  },
  'body-invalid': { kind: 'invalid', status: 400, say: () => 'Malformed JSON' },
  'body-too-large': {
    kind: 'invalid',
    status: 413,
    say: () => 'Provided information too large to process',
  },
  'media-type-unsupported': {
    kind: 'invalid',
    status: 415,
    say: (facts) => `Unexpected content type. Expected content types are: ${facts.expected}`,
  },
  'over-quota': {
    kind: 'denied',
    status: 403,
    say: () => 'Creation not allowed because a quota has been reached',
  },
  'not-acceptable': entryWithMessage('invalid', 406),
  'too-large': entryWithMessage('invalid', 413),
} as const satisfies FailureTable;

export const secretDialect: Dialect = {
  failures: secretFailures,
  body: ({ status, title, message }) => ({ code: status, title, description: message }),
};

export const secretFailure = failureFactory(secretFailures);
