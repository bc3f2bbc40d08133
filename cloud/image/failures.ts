/** The image API's failures, with Glance's messages and status codes. */

import type { Failure } from '#common';
import {
  entryWithMessage,
  type FailureTable,
  failureFactory,
  frameworkFailures,
  genericFailures,
} from '#core/api';

export { conflict, invalid, missing } from '#core/api';

export const imageFailures = {
  ...frameworkFailures,
  ...genericFailures,
  'forbidden-action': {
    kind: 'denied',
    status: 403,
    say: (facts) => `You are not authorized to complete ${facts.action} action.`,
  },
  forbidden: entryWithMessage('denied', 403),
  'schema-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Provided object does not match schema: ${facts.detail}`,
  },
  'body-invalid': {
    kind: 'invalid',
    status: 400,
    say: (facts) => `Malformed request body: ${facts.detail}.`,
  },
  'image-missing': {
    kind: 'missing',
    status: 404,
    say: (facts) => `No image found with ID ${facts.id}`,
  },
  gone: entryWithMessage('conflict', 410),
  'limit-exceeded': entryWithMessage('denied', 413),
  'media-type-unsupported': {
    kind: 'invalid',
    status: 415,
    say: ({ found, expected }) =>
      `The request media type ${String(found).slice(0, 128)} is not supported by this server${expected === undefined ? '' : `: use ${expected}`}.`,
  },
  'range-invalid': {
    kind: 'invalid',
    status: 416,
    say: () => 'The requested range cannot be satisfied.',
  },
  'image-refused': {
    kind: 'invalid',
    status: 415,
    say: ({ format, reason }) =>
      format === undefined
        ? String(reason)
        : `The image data was refused: as ${format}, ${reason}. Convert the image with qemu-img convert, and upload it again.`,
  },
  'over-quota': {
    kind: 'conflict',
    status: 413,
    say: ({ scope, resource, limit, used, requested }) =>
      `Project ${scope} is over a limit for [Resource ${String(resource).replace('image.', 'image_')} is over limit of ${limit} due to current usage ${used} and request of ${requested}]`,
  },
} as const satisfies FailureTable;

export const imageFailure = failureFactory(imageFailures);

export const imageMissing = (id: string): Failure =>
  imageFailure('image-missing', { id: id.slice(0, 255) });
export const forbidden = (why: string): Failure => imageFailure('forbidden', { why });
