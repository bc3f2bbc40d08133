/** Parses JSON request bodies with the strict decoder, so invalid bytes are never replaced. */
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { decodeText, messageOf } from '#common';
import { type Dialect, failureOf } from './failures.ts';

type Done = (error: Error | null, body?: unknown) => void;

const sources = new WeakMap<object, string>();

/** The source text of a parsed body, for handlers that must distinguish `2.0` from `2`. */
export const sourceOfBody = (body: object): string | undefined => sources.get(body);

export function acceptJson(scope: FastifyInstance, { failures }: Dialect): void {
  const json = scope.getDefaultJsonParser('error', 'error');
  const parse = (request: FastifyRequest, bytes: Buffer, done: Done): void => {
    // OpenStack clients send a content type even without a body.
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
  // JSON variants such as JSON Patch; each route declares which ones it accepts.
  scope.addContentTypeParser(/^application\/[\w.+-]*json/, { parseAs: 'buffer' }, parse);
  // An empty body may have any type. A body without a type is JSON, as in OpenStack.
  scope.addContentTypeParser('*', { parseAs: 'buffer' }, (request, bytes: Buffer, done) => {
    if (request.headers['content-type'] !== undefined || bytes.length === 0) done(null, undefined);
    else parse(request, bytes, done);
  });
}
