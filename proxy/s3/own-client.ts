/** A client of the S3 handler in its own process, which needs no listener. */
import { type Clock, type Random, randomHex } from '#common';
import { signS3 } from '#common/http/s3-client';
import type { Handler } from '../exchange.ts';
import { SubRequestBody } from '../sub-request-body.ts';
import { decryptBody, encryptBody } from './minio/admin/encrypted-body.ts';

interface OwnClientParts {
  readonly handler: Handler;
  readonly key: { readonly accessKey: string; readonly secretKey: string; readonly region: string };
  readonly clock: Clock;
  readonly random: Random;
}

interface OwnRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: string;
  readonly encrypts?: boolean;
  readonly decrypts?: boolean;
}

/** No base domain or website domain can match it. */
const host = '127.0.0.1';
const entities: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

/** For responses that are documents, not objects. */
export async function sendToOwnS3(parts: OwnClientParts, request: OwnRequest) {
  const { handler, key, clock, random } = parts;
  const { method, path } = request;
  const plain = Buffer.from(request.body ?? '');
  const body = request.encrypts
    ? await encryptBody(plain, key.secretKey, random, 'pbkdf2Aes')
    : plain;
  const signed = signS3({ ...key, endpoint: `http://${host}` }, { method, path, body });
  const pairs = Object.entries({ ...signed.headers, host }).map(([name, value]) => [
    name.toLowerCase(),
    value,
  ]);
  const reply = await handler({
    method,
    url: path,
    headers: Object.fromEntries(pairs),
    rawHeaders: pairs.flat(),
    body: new SubRequestBody(body, undefined),
    transactionId: `tx${randomHex(random, 12)}`,
    startedMs: clock.monotonicMs(),
    peer: { remoteAddress: host },
    secure: true,
  });
  const sealed =
    request.decrypts && reply.status < 300 && Buffer.isBuffer(reply.body) && reply.body;
  const text = String(sealed ? await decryptBody(sealed, key.secretKey) : (reply.body ?? ''));
  return { status: reply.status, body: text, ...errorIn(reply.status < 300 ? '' : text) };
}

function errorIn(text: string): { code: string; message: string } {
  const json = text.startsWith('{') ? JSON.parse(text) : undefined;
  const field = (name: string): string =>
    json?.[name] ??
    (new RegExp(`<${name}>([^<]*)`).exec(text)?.[1] ?? '').replace(
      /&(\w+);/g,
      (whole, entity: string) => entities[entity] ?? whole,
    );
  return { code: field('Code'), message: field('Message') };
}
