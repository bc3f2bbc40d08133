/** Parses JSON request bodies. Bytes go through the common decoder, so none is replaced in silence. */
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { decodeText, messageOf } from '#common';
import { type Dialect, failureOf } from './failures.ts';

type Done = (error: Error | null, body?: unknown) => void;

const sources = new WeakMap<object, string>();

/** The text that a request body was parsed from, for handlers that must tell `2.0` from `2`. */
export const sourceOfBody = (body: object): string | undefined => sources.get(body);

export function acceptJson(scope: FastifyInstance, { failures }: Dialect): void {
  const json = scope.getDefaultJsonParser('error', 'error');
  const parse = (request: FastifyRequest, bytes: Buffer, done: Done): void => {
    // OpenStack's clients name a media type on requests without a body too.
    if (bytes.length === 0) {
      done(null, undefined);
      return;
    }
    let text: string;
    try {
      text = decodeText(bytes, 'it');
    } catch (error) {
      done(failureOf(failures, 'body-invalid', { detail: messageOf(error) }, error));
      return;
    }
    json(request, text, (error, body: unknown) => {
      if (typeof body === 'object' && body !== null) sources.set(body, text);
      done(error, body);
    });
  };
  scope.removeContentTypeParser('application/json');
  scope.addContentTypeParser('application/json', { parseAs: 'buffer' }, parse);
  // JSON by other names, such as JSON patch; which of them a route takes it says itself.
  scope.addContentTypeParser(/^application\/[\w.+-]*json/, { parseAs: 'buffer' }, parse);
  // Clients name a type for no body at all; a route that takes one says which types it takes.
  // A body without a type is JSON, as in OpenStack's own services: some clients send it with nothing but `If-Match`.
  scope.addContentTypeParser('*', { parseAs: 'buffer' }, (request, bytes: Buffer, done) => {
    if (request.headers['content-type'] !== undefined || bytes.length === 0) done(null, undefined);
    else parse(request, bytes, done);
  });
}
