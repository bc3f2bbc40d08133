/** Paths, headers and the encoding of calls between regions (docs/formats/region-link.md). */
import { serialize } from 'node:v8';
import { Failure } from '#common';
import type { DescribedError } from '#common/threads/described-error';

export type CallResponse = { readonly result: unknown } | { readonly error: DescribedError };

export const pathPrefix = '/v1/call';
export const invitationHeader = 'pileus-invitation';
export const urgentHeader = 'pileus-urgent';
export const messageBytesMax = 33 * 1024 * 1024;

export const messageTooLarge = (): Failure =>
  new Failure(
    'invalid',
    'region-message-too-large',
    'A message between regions exceeds 32 MiB. Report this as a bug',
  );

export function encodeMessage(message: unknown): Buffer {
  const bytes = serialize(message);
  if (bytes.length > messageBytesMax) throw messageTooLarge();
  return bytes;
}
