/** The failures of the bare-metal API, in Ironic's form. */
import {
  type Dialect,
  entryWithMessage,
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
} from '#core/api';

const failures = {
  ...frameworkFailures,
  ...genericFailures,
  // The default messages of these two quote the body, which may contain a BMC password.
  'schema-invalid': {
    kind: 'invalid',
    status: 400,
    say: ({ detail }) =>
      /password|"value"/.test(String(detail))
        ? 'The request body has the wrong type. Send an object, or a list of patch operations.'
        : String(detail),
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: () => 'The request body is not valid JSON. Check its syntax.',
  },
  'node-protected': entryWithMessage('denied', 403),
  'bmc-unreachable': entryWithMessage('unreachable', 503),
  'bmc-refused': entryWithMessage('invalid', 400),
  'link-unusable': entryWithMessage('invalid', 400),
} as const satisfies FailureTable;

export const bareMetalDialect: Dialect = {
  failures,
  body: ({ status, message }) => ({
    error_message: JSON.stringify({
      faultcode: status < 500 ? 'Client' : 'Server',
      faultstring: message,
      debuginfo: null,
    }),
    message,
  }),
};

export const bareMetalFailure = (code: keyof typeof failures, why: string) =>
  failureFactory(failures)(code, { why });
