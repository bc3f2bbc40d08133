/** The routes of `/v2/metadefs/namespaces`. */
import type { Route } from '#core/api';
import { deleteRows, findRow, updateRows } from '#core/state';
import { callerOf, type ImageCaller, projectOf, type Request, route } from '../caller.ts';
import type { ImageCore } from '../core.ts';
import { conflict, forbidden } from '../failures.ts';
import { pageLinks } from '../paging.ts';
import {
  type Body,
  getNamespace,
  insertNested,
  itemsOf,
  listNamespaces,
  namespaceView,
  refuseReadOnly,
  rowOf,
} from './namespaces.ts';
import { bodies } from './schemas.ts';

const path = '/v2/metadefs/namespaces/:namespace';

export function namespaceRoutes(core: ImageCore): Route<ImageCaller>[] {
  return [
    route.get('/v2/metadefs/namespaces', {
      policy: 'get_metadef_namespaces',
      target: (request) => ({ project_id: callerOf(request).projectId }),
      handle: async (request) => {
        const { rows, next } = await listNamespaces(core, request);
        const links = pageLinks('metadefs/namespaces', request.query, next);
        return { body: { namespaces: rows.map((row) => namespaceView(row)), ...links } };
      },
    }),
    route.post('/v2/metadefs/namespaces', {
      policy: 'add_metadef_namespace',
      body: bodies.namespace,
      handle: (request) => createNamespace(core, request),
    }),
    route.get(path, {
      policy: 'any-token',
      handle: async (request) => {
        const row = await getNamespace(request, 'get_metadef_namespace', core.db);
        const items = await itemsOf(core.db, row.id);
        return { body: namespaceView(row, items, request.query.get('resource_type')) };
      },
    }),
    route.put(path, {
      policy: 'any-token',
      body: bodies.namespace,
      handle: (request) => updateNamespace(core, request),
    }),
    route.delete(path, {
      policy: 'any-token',
      handle: async (request) => {
        await core.change(async (tx) => {
          const row = await getNamespace(request, 'delete_metadef_namespace', tx);
          if (row.protected === 1)
            throw forbidden(
              `Metadata definition namespace ${row.namespace} is protected and cannot be deleted.`,
            );
          await deleteRows(tx, 'image_metadef_namespace', { id: row.id });
        });
        return { status: 204 };
      },
    }),
  ];
}

const taken = (name: string) =>
  conflict(`The metadata definition namespace=${name} already exists.`);

async function createNamespace(core: ImageCore, request: Request<Body>) {
  refuseReadOnly(request.body);
  const row = rowOf(core, request.body, projectOf(request) ?? '');
  const items = await core.change(async (tx) => {
    const { numInsertedOrUpdatedRows } = await tx
      .insertInto('image_metadef_namespace')
      .values(row)
      .onConflict((clash) => clash.doNothing())
      .executeTakeFirst();
    if (numInsertedOrUpdatedRows === 0n) throw taken(row.namespace);
    await insertNested(core, tx, row.id, request.body);
    return await itemsOf(tx, row.id);
  });
  const body = namespaceView(row, items);
  return { status: 201, body, headers: { Location: `${request.baseUrl}${String(body.self)}` } };
}

async function updateNamespace(core: ImageCore, request: Request<Body>) {
  refuseReadOnly(request.body);
  const after = await core.change(async (tx) => {
    const before = await getNamespace(request, 'modify_metadef_namespace', tx);
    const updated = rowOf(core, request.body, before.owner);
    const { id, created_at_us } = before;
    if (updated.namespace !== before.namespace) {
      const other = await findRow(tx, 'image_metadef_namespace', { namespace: updated.namespace }, [
        'id',
      ]);
      if (other !== undefined) throw taken(updated.namespace);
    }
    const row = { ...updated, id, created_at_us };
    await updateRows(tx, 'image_metadef_namespace', { id }, row);
    return row;
  });
  return { body: namespaceView(after) };
}
