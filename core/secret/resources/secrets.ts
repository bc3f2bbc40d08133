/** The routes of secrets and their payloads. */
import type { Static } from 'typebox';
import Type from 'typebox';
import { type ApiReply, optional, type Route } from '#core/api';
import { callerOf, json, projectOf, type Request, route, type SecretCaller } from '../caller.ts';
import type { SecretCore } from '../core.ts';
import { conflict, invalid, missing } from '../failures.ts';
import { tryUpdateCopy } from '../key-copies.ts';
import { prepareKeyCheck } from '../needed-keys.ts';
import { listReply } from '../paging.ts';
import { negotiatePayloadType, payloadOfBody, payloadOfBytes } from '../payloads.ts';
import { consumersOf, secretOf, secretTarget } from '../rows.ts';
import { payloadBytesLimit } from '../settings.ts';
import { deleteSecret, insertSecret, storePayload } from '../store.ts';
import type { SecretRow } from '../tables.ts';
import { refOf, secretView } from '../views.ts';
import { selectSecrets } from './secret-list.ts';
import { expirationOf } from './times.ts';

export const secretTypes = [
  ...['symmetric', 'passphrase', 'private', 'public', 'certificate', 'opaque'],
] as const;

// Fits the largest payload in JSON, even if every byte is escaped.
const bodyBytesMax = payloadBytesLimit * 6 + 16_384;

const short = (length = 255) => Type.Optional(Type.String({ maxLength: length }));

const newSecret = Type.Object({
  name: optional(Type.String({ maxLength: 255 })),
  algorithm: short(),
  mode: short(),
  bit_length: Type.Optional(Type.Integer({ minimum: 1, maximum: 32_767 })),
  expiration: optional(Type.String({ maxLength: 255 })),
  payload: Type.Optional(Type.String()),
  secret_type: Type.Optional(Type.Enum([...secretTypes])),
  payload_content_type: optional(Type.String({ maxLength: 255 })),
  payload_content_encoding: Type.Optional(Type.Enum(['base64'])),
  transport_key_needed: Type.Optional(Type.Enum(['true', 'false'])),
  transport_key_id: Type.Optional(Type.String()),
});

export function secretRoutes(core: SecretCore): Route<SecretCaller>[] {
  const target = secretTarget(core);
  return [
    route.get('/v1/secrets', {
      policy: 'secrets:get',
      handle: (request) => listSecrets(core, request),
    }),
    route.post('/v1/secrets', {
      policy: 'secrets:post',
      mediaTypes: json,
      bodyBytesMax,
      body: newSecret,
      handle: async (request) => {
        const row = await createSecret(core, request, request.body);
        const ref = refOf(request, 'secrets', row.id);
        return { status: 201, headers: { Location: ref }, body: { secret_ref: ref } };
      },
    }),
    route.get('/v1/secrets/:secret_id', {
      policy: 'secret:get',
      target,
      handle: async (request) => {
        const row = await secretOf(core, request);
        const { accept } = request.headers;
        // An `Accept` other than JSON is the older way to request the payload.
        if (accept !== undefined && accept !== 'application/json' && accept !== '*/*')
          return await payloadReply(core, request, row);
        const consumers = await consumersOf(core.db, row.id);
        return { body: secretView(request, row, ifConsumersSupported(request, consumers)) };
      },
    }),
    route.get('/v1/secrets/:secret_id/payload', {
      policy: 'secret:decrypt',
      target,
      handle: async (request) => payloadReply(core, request, await secretOf(core, request)),
    }),
    route.put('/v1/secrets/:secret_id', {
      policy: 'secret:put',
      target,
      body: 'stream',
      mediaTypes: ['application/octet-stream', 'text/plain'],
      bodyBytesMax,
      handle: (request) => putPayload(core, request),
    }),
    route.delete('/v1/secrets/:secret_id', {
      policy: 'secret:delete',
      target,
      handle: async (request) => {
        const refuseNeeded = await prepareKeyCheck(core, await secretOf(core, request));
        const id = await core.change(async (tx) => {
          const row = await secretOf(core, request, tx);
          await refuseNeeded(tx);
          await deleteSecret(core, tx, row);
          return row.id;
        });
        await tryUpdateCopy(core, id);
        return { status: 204 };
      },
    }),
  ];
}

/** Consumers of secrets exist since microversion 1.1. */
export const ifConsumersSupported = <T>(request: Request, value: T): T | undefined =>
  request.within({ from: '1.1' }) ? value : undefined;

async function createSecret(
  core: SecretCore,
  request: Request,
  input: Static<typeof newSecret>,
): Promise<SecretRow> {
  const projectId = projectOf(request);
  const now = core.nowUs();
  const expiresUs = expirationOf(input.expiration, now);
  const payload = payloadOfBody(input, core.settings.payloadBytesMax);
  if (input.transport_key_needed === 'true')
    throw invalid('Secret creation issue seen - Secret store supported plugin not found..');
  if (input.transport_key_id !== undefined)
    throw invalid('Secret creation issue seen - Provided transport key was not found..');
  return await insertSecret(core, {
    id: core.newId(),
    projectId,
    creatorId: callerOf(request).userId,
    name: input.name?.trim() ?? null,
    secretType: input.secret_type ?? 'opaque',
    algorithm: input.algorithm ?? null,
    bitLength: input.bit_length ?? null,
    mode: input.mode ?? null,
    expiresUs,
    payload,
  });
}

async function putPayload(
  core: SecretCore,
  request: Request<AsyncIterable<Uint8Array>>,
): Promise<ApiReply> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of request.body) chunks.push(chunk);
  const encoding = request.headers['content-encoding'];
  const payload = payloadOfBytes(
    Buffer.concat(chunks),
    { type: request.headers['content-type'] ?? '', encoding },
    core.settings.payloadBytesMax,
  );
  const { id } = await secretOf(core, request);
  const stored = await storePayload(core, id, payload);
  if (!stored) throw conflict('Secret already has data, cannot modify it.');
  return { status: 204 };
}

async function payloadReply(core: SecretCore, request: Request, row: SecretRow): Promise<ApiReply> {
  if (row.payload === null || row.sealed_key === null || row.content_type === null)
    throw missing('Not Found. Sorry but your secret has no payload.');
  const encrypted = { payload: row.payload, sealed_key: row.sealed_key };
  const bytes = await core.cipher.open(row.id, encrypted);
  const type = negotiatePayloadType(request.headers.accept, {
    contentType: row.content_type,
    bytes,
  });
  return {
    headers: { 'Content-Type': type, 'Content-Length': String(bytes.length) },
    stream: async function* () {
      yield bytes;
    },
  };
}

async function listSecrets(core: SecretCore, request: Request): Promise<ApiReply> {
  const { rows, order } = await selectSecrets(core, request);
  const view = async (row: SecretRow) =>
    secretView(request, row, ifConsumersSupported(request, await consumersOf(core.db, row.id)));
  return await listReply(core, request, rows, { name: 'secrets', order, view });
}
