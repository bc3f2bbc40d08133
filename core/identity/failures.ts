/** Error responses of identity, with Keystone's messages and status codes. */

import type { Failure } from '#common';
import { type FailureTable, failureFactory, frameworkFailures } from '#core/api';

export const identityFailures = {
  ...frameworkFailures,
  'password-expired': {
    kind: 'denied',
    status: 401,
    say: (facts) => `The password is expired and needs to be changed for user: ${facts.user}.`,
  },
  'second-factor-missing': {
    kind: 'denied',
    status: 403,
    say: (facts) =>
      `User ${facts.user} is an administrator, and needs a second factor. Log in to the dashboard to enrol one, or ask the operator to run \`pileus user totp enrol\`.`,
  },
  'second-factor-exists': {
    kind: 'conflict',
    status: 409,
    say: (facts) =>
      `User ${facts.user} already has a second factor, or rules that demand one. Remove it first, in the dashboard or with \`pileus user totp reset\`.`,
  },
  'passcode-wrong': {
    kind: 'invalid',
    status: 400,
    say: () => "The passcode does not match the secret. Check the device's clock, and try again.",
  },
  'passcode-used': {
    kind: 'denied',
    status: 401,
    say: () =>
      'The passcode was already used, and each works once. For several commands in a row, use an application credential.',
  },
  'method-unsupported': {
    kind: 'denied',
    status: 401,
    say: () => 'Attempted to authenticate with an unsupported method.',
  },

  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: (facts) => `You are not authorized to perform the requested action: ${facts.action}.`,
  },
  forbidden: {
    kind: 'denied',
    status: 403,
    say: (facts) => String(facts.why ?? 'You are not authorized to perform the requested action.'),
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Malformed request body: ${facts.detail}.`,
  },
  'password-weak': {
    kind: 'invalid',
    status: 400,
    say: (facts) =>
      `The password does not match the requirements: ${facts.detail || 'ask your administrator for them'}.`,
  },
  'password-used': {
    kind: 'invalid',
    status: 400,
    say: (facts) =>
      `The new password cannot be identical to a previous password. The total number which includes the new password must be unique is ${facts.count}.`,
  },
  'password-young': {
    kind: 'invalid',
    status: 400,
    say: (facts) =>
      `You cannot change your password at this time due to the minimum password age. Once you change your password, it must be used for ${facts.days} day(s) before it can be changed. Please try again in ${facts.left} day(s) or contact your administrator to reset your password.`,
  },
  'password-locked': {
    kind: 'invalid',
    status: 400,
    say: () =>
      'You cannot change your password at this time due to password policy disallowing password changes. Please contact your administrator to reset your password.',
  },
  'password-too-long': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `The password length must be less than or equal to ${facts.bytesMax} bytes.`,
  },
  'route-missing': {
    kind: 'missing',
    status: 404,
    say: () =>
      'The requested URL was not found on the server. Please check your spelling and try again.',
  },
  'method-not-allowed': {
    kind: 'invalid',
    status: 405,
    say: () => 'The method is not allowed for the requested URL.',
  },
  'not-found': {
    kind: 'missing',
    status: 404,
    say: (facts) => `Could not find ${facts.what}: ${facts.id}.`,
  },
  'config-missing': {
    kind: 'missing',
    status: 404,
    say: (facts) =>
      `Could not find ${facts.what} in domain configuration for domain ${facts.domain}.`,
  },
  'limit-missing': {
    kind: 'missing',
    status: 404,
    say: (facts) => `Could not find ${facts.what} for ${facts.id}.`,
  },
  'receipt-missing': {
    kind: 'missing',
    status: 404,
    say: () => 'Could not find auth receipt.',
  },
  'token-missing': { kind: 'missing', status: 404, say: () => 'Could not find token.' },
  duplicate: {
    kind: 'conflict',
    status: 409,
    say: (facts) =>
      `Conflict occurred attempting to store ${facts.what} - Duplicate entry found with name ${facts.name}.`,
  },
  'not-implemented': {
    kind: 'invalid',
    status: 501,
    say: (facts) => `${facts.what} is not implemented.`,
  },
  immutable: {
    kind: 'denied',
    status: 403,
    say: (facts) =>
      `Unable to ${facts.verb} immutable ${facts.what} resource: \`${facts.id}. Set resource option "immutable" to false first.`,
  },
  'home-unavailable': {
    kind: 'busy',
    status: 503,
    say: (facts) =>
      `Users, projects and credentials cannot be changed now: ${facts.why}. Retry later`,
  },
  conflict: { kind: 'conflict', status: 409, say: (facts) => String(facts.why) },
} as const satisfies FailureTable;

export const identityFailure = failureFactory(identityFailures);

export const notFound = (what: string, id: string): Failure =>
  identityFailure('not-found', { what, id });

export const badRequest = (detail: string): Failure =>
  identityFailure('schema-invalid', { detail });

export const forbidden = (why: string): Failure => identityFailure('forbidden', { why });

export const forbiddenAction = (action: string): Failure =>
  identityFailure('forbidden-action', { action });
