/** Error responses of the billing service, in CloudKitty's format. */
import {
  type Dialect,
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
} from '#core/api';

export { conflict, invalid, missing } from '#core/api';

export const billingFailures = {
  ...frameworkFailures,
  ...genericFailures,
  'schema-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Invalid input: ${facts.detail}`,
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: () => 'The request body is not valid JSON. Check its syntax',
  },
  'body-too-large': {
    kind: 'invalid',
    status: 413,
    say: () => 'The request body exceeds the size limit. Send a smaller body',
  },
} as const satisfies FailureTable;

export const billingDialect: Dialect = {
  failures: billingFailures,
  body: ({ status, message }) => ({
    faultcode: status < 500 ? 'Client' : 'Server',
    faultstring: message,
    message,
  }),
};

export const billingFailure = failureFactory(billingFailures);
