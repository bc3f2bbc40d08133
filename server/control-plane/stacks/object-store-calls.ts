/**
 * Sends a stack's requests to the Swift handler over an in-memory connection, so that tokens, ACLs,
 * quotas and locks apply as for any client.
 */
import { createServer, type IncomingMessage, request } from 'node:http';
import { duplexPair } from 'node:stream';
import { text as textOf } from 'node:stream/consumers';
import type { CallService } from '#cloud/orchestration';
import { Failure } from '#common';
import type { RawHandler } from '#core/api';
import type { Endpoints } from '#membership/endpoints';

const prefix = '/object-store';

export function objectStoreCalls({ api }: Endpoints, handler: RawHandler): CallService {
  const server = createServer((incoming, response) => handler(incoming, response, prefix));
  const { host } = new URL(api);
  return async ({ token, method, path, headers }) => {
    const [near, far] = duplexPair();
    far.once('close', () => near.push(null));
    const outgoing = request({
      method,
      path: `${prefix}/v1${path}`,
      createConnection: () => near,
      headers: { ...recoded(headers, 'utf8', 'latin1'), host, 'x-auth-token': token },
    });
    try {
      server.emit('connection', far);
      const answer = await new Promise<IncomingMessage>((resolve, reject) =>
        outgoing.once('response', resolve).on('error', reject).end(),
      );
      const text = await textOf(answer);
      const responseHeaders = recoded(answer.headers, 'latin1', 'utf8');
      return {
        status: answer.statusCode ?? 500,
        body: { message: text.replace(/<h1>.*?<\/h1>|<\/?(html|p)>/g, '') || answer.statusMessage },
        requestId: responseHeaders['x-trans-id'],
        raw: { url: `${api}${prefix}/v1`, headers: responseHeaders, text },
      };
    } catch (cause) {
      throw new Failure(
        'unreachable',
        'no-answer',
        "The object store did not answer the stack's request. Retry later",
        { cause },
      );
    } finally {
      near.destroy();
      far.destroy();
    }
  };
}

/** Node treats header values as Latin-1, and Swift's are UTF-8. */
const recoded = (headers: object, from: BufferEncoding, to: BufferEncoding) =>
  Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [
      name,
      Buffer.from(String(value), from).toString(to),
    ]),
  );
