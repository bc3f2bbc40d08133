/** User metadata of secrets. Keys are converted to lower case. */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { deleteRows, insertRows, sortedRows, updateRows } from '#core/state';
import { json, parameter, type Request, route, type SecretCaller } from '../caller.ts';
import type { SecretCore, Tx } from '../core.ts';
import { conflict, invalid, missing } from '../failures.ts';
import { secretOf, secretTarget } from '../rows.ts';
import { refOf } from '../views.ts';

const pair = closedObject({
  key: Type.String({ maxLength: 255 }),
  value: Type.String({ maxLength: 255 }),
});
const noMetadata = () => missing('Secret metadata not found.');

export function metadataRoutes(core: SecretCore): Route<SecretCaller>[] {
  const target = secretTarget(core);
  const path = '/v1/secrets/:secret_id/metadata';
  const one = `${path}/:key`;
  const refTo = (request: Request, id: string) => `${refOf(request, 'secrets', id)}/metadata`;
  return [
    route.get(path, {
      policy: 'secret_meta:get',
      target,
      handle: async (request) => {
        const { id } = await secretOf(core, request);
        return { body: { metadata: await metadataOf(core.db, id) } };
      },
    }),
    route.put(path, {
      policy: 'secret_meta:put',
      target,
      mediaTypes: json,
      body: Type.Object({ metadata: Type.Record(Type.String(), Type.Unknown()) }),
      handle: async (request) => {
        const { id } = await secretOf(core, request);
        const entries = checkedAll(core, request.body.metadata);
        await core.change(async (tx) => {
          await deleteRows(tx, 'secret_metadatum', { secret_id: id });
          for (const [name, value] of Object.entries(entries))
            await insertRows(tx, 'secret_metadatum', { secret_id: id, name, value });
        });
        return { status: 201, body: { metadata_ref: refTo(request, id) } };
      },
    }),
    route.post(path, {
      policy: 'secret_meta:post',
      target,
      mediaTypes: json,
      body: pair,
      handle: async (request) => {
        const { id } = await secretOf(core, request);
        const key = checkedKey(request.body.key);
        const { value } = request.body;
        await core.change(async (tx) => {
          const present = await metadataOf(tx, id);
          if (Object.hasOwn(present, key))
            throw conflict('Conflict. Key in request is already in the secret metadata');
          refuseMany(core, Object.keys(present).length + 1);
          await insertRows(tx, 'secret_metadatum', { secret_id: id, name: key, value });
        });
        const headers = { Location: `${refTo(request, id)}/${key}` };
        return { status: 201, headers, body: { key, value } };
      },
    }),
    route.get(one, {
      policy: 'secret_meta:get',
      target,
      handle: async (request) => {
        const { id } = await secretOf(core, request);
        const key = parameter(request, 'key');
        const present = await metadataOf(core.db, id);
        if (!Object.hasOwn(present, key)) throw noMetadata();
        return { body: { key, value: present[key] } };
      },
    }),
    route.put(one, {
      policy: 'secret_meta:put',
      target,
      mediaTypes: json,
      body: pair,
      handle: async (request) => {
        const { id } = await secretOf(core, request);
        const named = parameter(request, 'key');
        const key = checkedKey(request.body.key);
        const { value } = request.body;
        await core.change(async (tx) => {
          if (!Object.hasOwn(await metadataOf(tx, id), named)) throw noMetadata();
          if (key !== named)
            throw conflict('Key in request data does not match key in the request url.');
          await updateRows(tx, 'secret_metadatum', { secret_id: id, name: key }, { value });
        });
        return { body: { key, value } };
      },
    }),
    route.delete(one, {
      policy: 'secret_meta:delete',
      target,
      handle: async (request) => {
        const { id } = await secretOf(core, request);
        const { numDeletedRows } = await core.db
          .deleteFrom('secret_metadatum')
          .where('secret_id', '=', id)
          .where('name', '=', parameter(request, 'key'))
          .executeTakeFirst();
        if (numDeletedRows === 0n) throw noMetadata();
        return { status: 204 };
      },
    }),
  ];
}

async function metadataOf(db: SecretCore['db'] | Tx, id: string): Promise<Record<string, string>> {
  const rows = await sortedRows(db, 'secret_metadatum', { secret_id: id }, ['name']);
  return Object.fromEntries(rows.map(({ name, value }) => [name, value]));
}

function checkedKey(key: string): string {
  if (!/^[A-Za-z0-9_-]{1,255}$/.test(key)) throw invalid('Invalid Key. Key must be URL safe.');
  return key.toLowerCase();
}

function checkedAll(
  core: SecretCore,
  input: Readonly<Record<string, unknown>>,
): Record<string, string> {
  refuseMany(core, Object.keys(input).length);
  const checked: Record<string, string> = {};
  for (const [key, value] of Object.entries(input)) {
    const name = checkedKey(key);
    if (typeof value !== 'string')
      throw invalid('Invalid Metadata. Keys and Values must be Strings.');
    if (value.length > 255) throw invalid('Invalid Metadata. A value has at most 255 characters.');
    checked[name] = value;
  }
  return checked;
}

function refuseMany(core: SecretCore, count: number): void {
  const most = core.settings.metadataMax;
  if (count > most) throw invalid(`A secret can have at most ${most} metadata items. Remove some.`);
}
