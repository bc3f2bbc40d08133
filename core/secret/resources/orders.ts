/** Orders: requests for the service to generate keys. */
import Type, { type Static } from 'typebox';
import { type ApiReply, optional, type Route } from '#core/api';
import { callerOf, json, projectOf, type Request, route, type SecretCaller } from '../caller.ts';
import type { SecretCore } from '../core.ts';
import { invalid, secretFailure } from '../failures.ts';
import { listReply } from '../paging.ts';
import { normalizedType } from '../payloads.ts';
import { reserveSecretQuota } from '../quotas.ts';
import { orderOf, orderTarget } from '../rows.ts';
import type { OrderRow } from '../tables.ts';
import { orderView, refOf } from '../views.ts';
import { fitsAsymmetric, fitsSymmetric } from '../workflows/make-keys.ts';
import { expirationOf } from './times.ts';

const body = Type.Object({
  type: Type.String({ maxLength: 255 }),
  meta: Type.Object({
    name: optional(Type.String({ maxLength: 255 })),
    algorithm: Type.Optional(Type.String({ maxLength: 255 })),
    bit_length: Type.Optional(Type.Union([Type.Integer(), Type.String({ pattern: '^\\d{1,5}$' })])),
    mode: optional(Type.String({ maxLength: 255 })),
    expiration: optional(Type.String({ maxLength: 255 })),
    payload_content_type: optional(Type.String({ maxLength: 255 })),
    passphrase: optional(Type.String({ maxLength: 1024 })),
  }),
});
type OrderBody = Static<typeof body>;

export function orderRoutes(core: SecretCore): Route<SecretCaller>[] {
  const target = orderTarget(core);
  const path = '/v1/orders/:order_id';
  return [
    route.get('/v1/orders', {
      policy: 'orders:get',
      handle: (request) => listOrders(core, request),
    }),
    route.post('/v1/orders', {
      policy: 'orders:post',
      mediaTypes: json,
      body,
      handle: async (request) => {
        const row = await createOrder(core, request, request.body);
        const ref = refOf(request, 'orders', row.id);
        return { status: 202, headers: { Location: ref }, body: { order_ref: ref } };
      },
    }),
    route.get(path, {
      policy: 'order:get',
      target,
      handle: async (request) => ({ body: orderView(request, await orderOf(core, request)) }),
    }),
    route.delete(path, {
      policy: 'order:delete',
      target,
      handle: async (request) => {
        await core.change(async (tx) => {
          const { id } = await orderOf(core, request, tx);
          await tx.deleteFrom('secret_order').where('id', '=', id).execute();
          await core.quotas.release(tx, id);
        });
        return { status: 204 };
      },
    }),
  ];
}

const refuse = (why: string, property = 'meta') =>
  invalid(`Provided object does not match schema 'Order': ${why}. Invalid property: '${property}'`);

/** A passphrase is refused: payloads are encrypted anyway, and the order would reveal it. */
function checkedMeta(core: SecretCore, type: string, meta: OrderBody['meta']) {
  if (type === 'certificate')
    throw secretFailure('not-implemented', {
      why: 'Certificate orders are not implemented. Get the certificate from your CA and store it as a secret.',
    });
  if (type !== 'key' && type !== 'asymmetric')
    throw refuse(
      `'${type.slice(0, 64)}' is not one of ['key', 'asymmetric', 'certificate']`,
      'type',
    );
  const { algorithm, passphrase } = meta;
  if (!algorithm) throw refuse(`'algorithm' is required field for ${type} type order`);
  if (meta.bit_length === undefined)
    throw refuse(`'bit_length' is required field for ${type} type order`);
  const bitLength = Number(meta.bit_length);
  if (bitLength <= 0 || bitLength % 8 !== 0) throw invalid('Provided field value is not supported');
  const mode = meta.mode ?? undefined;
  if (passphrase)
    throw secretFailure('not-implemented', {
      why: 'Keys with a passphrase are not implemented. Omit the passphrase; all payloads are encrypted at rest.',
    });
  const fits = type === 'key' ? fitsSymmetric : fitsAsymmetric;
  if (!fits(algorithm, bitLength, mode))
    throw invalid('Order creation issue seen - Secret generate supported plugin not found..');
  if (meta.payload_content_type && normalizedType(meta.payload_content_type) === undefined)
    throw refuse('payload_content_type is not supported', 'payload_content_type');
  expirationOf(meta.expiration, core.nowUs());
  return { ...meta, bit_length: bitLength };
}

async function createOrder(
  core: SecretCore,
  request: Request,
  input: OrderBody,
): Promise<OrderRow> {
  const projectId = projectOf(request);
  const type = input.type.toLowerCase();
  const meta = checkedMeta(core, type, input.meta);
  const now = core.nowUs();
  const row: OrderRow = {
    id: core.newId(),
    project_id: projectId,
    creator_id: callerOf(request).userId,
    type,
    meta_json: JSON.stringify(meta),
    secret_id: null,
    container_id: null,
    failure: null,
    created_at_us: now,
    updated_at_us: now,
  };
  const operation = await core.changeOf(projectId, async (tx) => {
    await reserveSecretQuota(core, tx, projectId, 'orders', row.id);
    await tx.insertInto('secret_order').values(row).execute();
    return await core.operations.start(
      {
        workflow: 'secret.order',
        input: { orderId: row.id },
        projectId,
        userId: row.creator_id,
        requestId: request.requestId,
        resource: { type: 'order', id: row.id },
      },
      tx,
    );
  });
  // Barbican by default generates the key before it responds, and clients rely on that.
  await core.operations.outcome(operation.id);
  return row;
}

async function listOrders(core: SecretCore, request: Request): Promise<ApiReply> {
  const matching = core.db.selectFrom('secret_order').where('project_id', '=', projectOf(request));
  const view = (row: OrderRow) => orderView(request, row);
  return await listReply(core, request, matching.selectAll(), { name: 'orders', view });
}
