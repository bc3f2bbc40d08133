/** Fulfills an order. One transaction stores the keys, any container and the order's result. */
import Type from 'typebox';
import { FairGate } from '#common';
import { declareWorkflow, type Workflow } from '#core/operations';
import { findRow, insertRows, tablesOf, updateRows } from '#core/state';
import type { SecretCore, Tx } from '../core.ts';
import { reserveSecretQuota } from '../quotas.ts';
import { expirationOf } from '../resources/times.ts';
import { encryptedRow, insertRow } from '../store.ts';
import type { OrderRow, SecretRow, SecretTables } from '../tables.ts';
import { makeAsymmetric } from './make-keys.ts';

const input = Type.Object({ orderId: Type.String() });

/** `resources/orders.ts` has validated these fields. */
interface Meta {
  readonly name?: string | null;
  readonly algorithm: string;
  readonly bit_length: number;
  readonly mode?: string | null;
  readonly expiration?: string | null;
}

export function orderWorkflow(core: SecretCore): Workflow {
  return declareWorkflow({
    name: 'secret.order',
    destroys: false,
    input,
    steps: [
      {
        name: 'make',
        timeoutMs: 60_000,
        retriesMax: 5,
        run: async ({ input: { orderId } }) => {
          const order = await findRow(core.db, 'secret_order', { id: orderId });
          // The order was deleted before it was fulfilled.
          if (order === undefined) return undefined;
          const fill = order.type === 'key' ? await keyOf(core, order) : await pairOf(core, order);
          return { commit: (untyped) => fill(tablesOf<SecretTables>(untyped)) };
        },
      },
    ],
    ended: async (untyped, operation, { orderId }) => {
      if (operation.state === 'succeeded') return;
      await tablesOf<SecretTables>(untyped)
        .updateTable('secret_order')
        .set({
          failure: operation.error?.message ?? `The order was ${operation.state}.`,
          updated_at_us: core.nowUs(),
        })
        .where('id', '=', orderId)
        .execute();
    },
  });
}

/** A large key takes many seconds in one of the few threads that also serve logins and files. */
const generating = new FairGate({ name: 'key orders', inFlightMax: 1, waitingMax: 1_024 });

type Fill = (tx: Tx) => Promise<void>;

async function keyOf(core: SecretCore, order: OrderRow): Promise<Fill> {
  const secret = await rowOf(
    core,
    order,
    'symmetric',
    core.random.bytes(metaOf(order).bit_length / 8),
  );
  return async (tx) => {
    await insertRow(core, tx, secret);
    await recordResult(core, tx, order, { secret_id: secret.id });
  };
}

async function pairOf(core: SecretCore, order: OrderRow): Promise<Fill> {
  const { algorithm, bit_length: bits } = metaOf(order);
  const pair = await generating.within(order.project_id, () => makeAsymmetric(algorithm, bits));
  const privateKey = await rowOf(core, order, 'private', pair.privateKey);
  const publicKey = await rowOf(core, order, 'public', pair.publicKey);
  return async (tx) => {
    await insertRow(core, tx, privateKey);
    await insertRow(core, tx, publicKey);
    const containerId = await insertPair(core, tx, order, { privateKey, publicKey });
    await recordResult(core, tx, order, { container_id: containerId });
  };
}

async function rowOf(
  core: SecretCore,
  order: OrderRow,
  secretType: string,
  bytes: Buffer,
): Promise<SecretRow> {
  const meta = metaOf(order);
  return await encryptedRow(core, {
    id: core.newId(),
    projectId: order.project_id,
    creatorId: order.creator_id,
    name: meta.name ?? null,
    secretType,
    algorithm: meta.algorithm,
    bitLength: meta.bit_length,
    mode: meta.mode ?? null,
    // Checked against the order's creation time, so that a late retry does not reject it.
    expiresUs: expirationOf(meta.expiration, order.created_at_us),
    payload: { bytes, contentType: 'application/octet-stream' },
  });
}

async function insertPair(
  core: SecretCore,
  tx: Tx,
  order: OrderRow,
  keys: { readonly privateKey: SecretRow; readonly publicKey: SecretRow },
): Promise<string> {
  const id = core.newId();
  const now = core.nowUs();
  await reserveSecretQuota(core, tx, order.project_id, 'containers', id);
  await insertRows(tx, 'secret_container', {
    id,
    project_id: order.project_id,
    creator_id: order.creator_id,
    name: metaOf(order).name ?? null,
    type: isRsa(order) ? 'rsa' : 'generic',
    created_at_us: now,
    updated_at_us: now,
  });
  const members = { private_key: keys.privateKey.id, public_key: keys.publicKey.id };
  for (const [name, secretId] of Object.entries(members))
    await insertRows(tx, 'secret_container_member', {
      container_id: id,
      secret_id: secretId,
      name,
    });
  return id;
}

const isRsa = (order: OrderRow) => metaOf(order).algorithm.toLowerCase() === 'rsa';

async function recordResult(
  core: SecretCore,
  tx: Tx,
  order: OrderRow,
  result: { readonly secret_id: string } | { readonly container_id: string },
): Promise<void> {
  await updateRows(
    tx,
    'secret_order',
    { id: order.id },
    { ...result, updated_at_us: core.nowUs() },
  );
}

function metaOf(order: OrderRow): Meta {
  return JSON.parse(order.meta_json) as Meta;
}
