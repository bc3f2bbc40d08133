/** The service's errors, with Heat's messages, types and status codes. Clients print them. */

import { type Failure, isFailure } from '#common';
import {
  type Dialect,
  entryWithMessage,
  type FailureTable,
  failureFactory,
  frameworkFailures,
} from '#core/api';
import type { ProblemCode } from './template/problem.ts';

const refused = entryWithMessage('invalid', 400);

export const stackFailures = {
  ...frameworkFailures,
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: () => 'You are not authorized to complete this action.',
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) =>
      `The request body must be valid JSON within the size limit${facts.detail === undefined ? '' : `: ${facts.detail}`}`,
  },
  'body-too-large': {
    kind: 'invalid',
    status: 400,
    say: () => 'Request limit exceeded: the JSON body is too large.',
  },
  'method-not-allowed': {
    kind: 'invalid',
    status: 405,
    say: () => 'The method specified is not allowed for this resource.',
  },
  'bad-request': refused,
  'bad-value': refused,
  'not-found': {
    kind: 'missing',
    status: 404,
    say: (facts) => `The ${facts.entity} (${facts.name}) could not be found.`,
  },
  'page-missing': entryWithMessage('missing', 404),
  'stack-exists': {
    kind: 'conflict',
    status: 409,
    say: (facts) => `The Stack (${facts.name}) already exists.`,
  },
  'action-in-progress': {
    kind: 'conflict',
    status: 409,
    say: (facts) => `Stack ${facts.name} already has an action (${facts.action}) in progress.`,
  },
  'not-supported': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `${facts.feature} is not supported.`,
  },
  'not-implemented': entryWithMessage('invalid', 501),
  'stack-validation': refused,
  'template-version': refused,
  'template-reference': refused,
  'template-attribute': refused,
  'unknown-parameter': refused,
  'parameter-missing': refused,
  'immutable-parameter': refused,
  'dependency-circle': refused,
  'request-limit': refused,
  'template-format': refused,
} as const satisfies FailureTable & Record<ProblemCode, unknown>;

/** Heat's exception names. */
const types: Readonly<Record<string, string>> = {
  unauthorized: 'HTTPUnauthorized',
  'forbidden-action': 'Forbidden',
  'body-too-large': 'RequestLimitExceeded',
  'route-missing': 'HTTPNotFound',
  'page-missing': 'HTTPNotFound',
  'method-not-allowed': 'HTTPMethodNotAllowed',
  'not-found': 'EntityNotFound',
  'bad-value': 'ValueError',
  'stack-exists': 'StackExists',
  'action-in-progress': 'ActionInProgress',
  'not-supported': 'NotSupported',
  'not-implemented': 'HTTPNotImplemented',
  'stack-validation': 'StackValidationFailed',
  'template-version': 'InvalidTemplateVersion',
  'template-reference': 'InvalidTemplateReference',
  'template-attribute': 'InvalidTemplateAttribute',
  'unknown-parameter': 'UnknownUserParameter',
  'parameter-missing': 'UserParameterMissing',
  'immutable-parameter': 'ImmutableParameterModified',
  'dependency-circle': 'CircularDependencyException',
  'request-limit': 'RequestLimitExceeded',
};

const explanations: Readonly<Record<number, string>> = {
  400: 'The server could not comply with the request since it is either malformed or otherwise incorrect.',
  403: 'Access was denied to this resource.',
  404: 'The resource could not be found.',
  409: 'There was a conflict when trying to complete your request.',
};

export const stackDialect: Dialect = {
  failures: stackFailures,
  body: ({ status, title, message, code }) => ({
    code: status,
    title,
    explanation: explanations[status] ?? message,
    error: { type: types[code] ?? 'HTTPBadRequest', message, traceback: null },
  }),
};

export const stackFailure = failureFactory(stackFailures);

export { badRequest } from './template/problem.ts';

export const notFound = (entity: string, name: string): Failure =>
  stackFailure('not-found', { entity, name });

/** Whether a service was busy or unreachable, so that the call can be retried. */
export const isTransientFailure = (error: unknown): boolean =>
  isFailure(error) && ['busy', 'unreachable', 'closed'].includes(error.kind);
