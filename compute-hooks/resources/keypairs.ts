/** Key pairs: a user's generated or imported public keys. */
import Type from 'typebox';
import { currentTenant, FairGate } from '#common';
import type { Route } from '#core/api';
import { deleteRows, findRow } from '#core/state';
import { type ComputeCaller, callerOf, compute, parameter, type Request } from '../caller.ts';
import type { ComputeCore, Db } from '../core.ts';
import { conflicting, missing, refused, schemaInvalid } from '../failures.ts';
import * as fields from '../fields.ts';
import {
  fingerprintOf,
  generateKeyMaterial,
  type KeyType,
  withoutByteOrderMarks,
} from '../key-material.ts';
import { holdQuota } from '../quotas.ts';
import type { KeypairRow } from '../tables.ts';
import { pageOf } from './pages.ts';
import type { View } from './servers/server-views.ts';

export async function findKeypair(
  db: Db,
  userId: string,
  name: string,
): Promise<KeypairRow | undefined> {
  return findRow(db, 'compute_keypair', { user_id: userId, name });
}

/** Keys are generated in the few threads that also serve logins and files. */
const generating = new FairGate({ name: 'key pairs', inFlightMax: 1, waitingMax: 256 });

const createBody = fields.object({
  keypair: fields.object({
    name: Type.String({ minLength: 1, maxLength: 255 }),
    type: Type.Optional(Type.Enum(['ssh', 'x509'])),
    public_key: Type.Optional(Type.String({ minLength: 1, maxLength: 16_384 })),
    user_id: Type.Optional(fields.text),
  }),
});

/** From 2.10, administrators can access another user's keys. */
function ownerOf(request: Request, named: string | null | undefined): string {
  const { userId } = callerOf(request);
  return request.minor >= 10 && named ? named : userId;
}

export function keypairRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const owned = (request: Request) => ownerOf(request, request.query.get('user_id'));
  const target = (request: Request) => ({ user_id: owned(request) });
  const theKey = async (request: Request) => {
    const name = parameter(request, 'name');
    const row = await findKeypair(core.db, owned(request), name);
    if (row !== undefined) return row;
    throw missing(`Keypair ${name} not found for user ${owned(request)}`);
  };
  return [
    compute.get('/os-keypairs', {
      policy: 'os_compute_api:os-keypairs:index',
      target,
      handle: async (request) => {
        const { rows, links } = await listKeys(core, request, owned(request));
        const keypairs = rows.map((row) => ({ keypair: keyView(request, row) }));
        return { body: { keypairs, ...links } };
      },
    }),
    compute.get('/os-keypairs/:name', {
      policy: 'os_compute_api:os-keypairs:show',
      target,
      handle: async (request) => {
        const row = await theKey(request);
        return {
          body: {
            keypair: {
              ...keyView(request, row),
              user_id: row.user_id,
              id: row.number,
              created_at: fields.microsTimestamp(row.created_at_us),
              deleted: false,
              deleted_at: null,
              updated_at: null,
            },
          },
        };
      },
    }),
    compute.post('/os-keypairs', {
      policy: 'os_compute_api:os-keypairs:create',
      body: createBody,
      target: (request) => {
        const body = request.body as { keypair?: { user_id?: string } } | undefined;
        return { user_id: ownerOf(request, body?.keypair?.user_id) };
      },
      handle: async (request) => createKey(core, request, request.body.keypair),
    }),
    compute.delete('/os-keypairs/:name', {
      policy: 'os_compute_api:os-keypairs:delete',
      target,
      handle: async (request) => {
        const row = await theKey(request);
        await core.change(async (transaction) => {
          await deleteRows(transaction, 'compute_keypair', { id: row.id });
          await core.quotas.release(transaction, row.id);
        });
        return { status: request.minor >= 2 ? 204 : 202 };
      },
    }),
  ];
}

function keyView(request: Request, row: KeypairRow): View {
  return {
    name: row.name,
    public_key: row.public_key,
    fingerprint: row.fingerprint,
    ...(request.minor >= 2 ? { type: row.type } : {}),
  };
}

function listKeys(core: ComputeCore, request: Request, userId: string) {
  const own = core.db.selectFrom('compute_keypair').selectAll().where('user_id', '=', userId);
  const paging = { markerColumn: 'name', links: 'keypairs_links', since: 35 };
  return pageOf(core, request, own, { ...paging, order: [['name', 'asc']] });
}

async function createKey(
  core: ComputeCore,
  request: Request,
  spec: { name: string; type?: KeyType; public_key?: string; user_id?: string },
) {
  const { minor } = request;
  const name = spec.name.trim();
  if (!(minor >= 92 ? /^[\w @.-]+$/ : /^[\w -]+$/).test(name))
    throw refused('Keypair data is invalid: Keypair name contains unsafe characters', {
      problem: 'value-invalid',
      field: 'name',
    });
  if (spec.public_key === undefined && minor >= 92)
    throw schemaInvalid("Invalid input for field 'keypair': 'public_key' is a required property");
  const userId = ownerOf(request, spec.user_id);
  const type = spec.type ?? 'ssh';
  const generate = () =>
    generating.within(currentTenant(), () => generateKeyMaterial(type, userId, core));
  const created = spec.public_key === undefined ? await generate() : undefined;
  // Otherwise verbatim: clients compare it with what they sent, including a final newline.
  const public_key = withoutByteOrderMarks(spec.public_key ?? created?.publicKey ?? '');
  const row: KeypairRow = {
    id: core.newId(),
    number: core.random.bytes(4).readUInt32BE() >>> 1,
    user_id: userId,
    name,
    type,
    public_key,
    fingerprint: fingerprintOf(type, public_key),
    created_at_us: core.clock.nowUs(),
  };
  await core.change(async (transaction) => {
    await holdQuota(
      core,
      transaction,
      { scope: `user:${userId}`, holder: row.id },
      { key_pairs: 1 },
    );
    const inserted = await transaction
      .insertInto('compute_keypair')
      .values(row)
      .onConflict((conflict) => conflict.columns(['user_id', 'name']).doNothing())
      .executeTakeFirst();
    if (inserted.numInsertedOrUpdatedRows !== 1n)
      throw conflicting(`Key pair '${name}' already exists.`, { problem: 'duplicate' });
  });
  return {
    status: minor >= 2 ? 201 : 200,
    body: {
      keypair: {
        ...keyView(request, row),
        user_id: userId,
        ...(created === undefined ? {} : { private_key: created.privateKey }),
      },
    },
  };
}
