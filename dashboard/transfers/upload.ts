/** A PUT with progress events, which `fetch` does not offer. */

import { headersOf, Problem, problemOf } from '../api/http.ts';
import { w } from '../i18n/index.ts';
import type { TransferControl } from './queue.ts';

interface UploadOptions extends Pick<TransferControl, 'signal' | 'progress'> {
  readonly headers?: Readonly<Record<string, string>>;
}

/** Resolves with the ETag. */
export function upload(
  path: string,
  body: Blob,
  { signal, progress, headers }: UploadOptions,
): Promise<string> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const request = new XMLHttpRequest();
    const abort = () => request.abort();
    request.open('PUT', path);
    for (const [name, value] of Object.entries({ ...headersOf('active'), ...headers }))
      request.setRequestHeader(name, value);
    signal.addEventListener('abort', abort);
    request.upload.addEventListener('progress', ({ loaded }) => progress(loaded));
    request.addEventListener('loadend', () => {
      signal.removeEventListener('abort', abort);
      const { status, responseText } = request;
      if (signal.aborted) reject(signal.reason);
      else if (status === 0) reject(new Problem(w.noConnection, { status, code: 'unreachable' }));
      else if (status < 300) resolve(request.getResponseHeader('ETag') ?? '');
      else
        reject(
          problemOf(
            status,
            responseText,
            request.getResponseHeader('X-Openstack-Request-Id'),
            request.getResponseHeader('X-Pileus-Error'),
          ),
        );
    });
    request.send(body);
  });
}
