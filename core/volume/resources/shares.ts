/** `/shares`, an extension: volumes that the cloud serves as folders, over SMB and NFS. */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import {
  isVisible,
  parameter,
  projectOf,
  type Request,
  scoped,
  type VolumeCaller,
} from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { notFound } from '../failures.ts';
import { changeShare, createShare, deleteShare, getShareRow } from '../shares/share-changes.ts';
import { listShares, shareView } from '../shares/share-views.ts';
import { defaultType, visibleType } from './types/types.ts';

const size = Type.Integer({ minimum: 1, maximum: 2 ** 20 });
const changes = {
  smb: Type.Optional(Type.Boolean()),
  networks: Type.Optional(Type.Array(Type.String({ maxLength: 64 }), { maxItems: 64 })),
  snapshots: Type.Optional(Type.String({ maxLength: 100 })),
};
const createBody = closedObject({
  share: closedObject({
    ...changes,
    name: Type.String({ maxLength: 255 }),
    size,
    volume_type: Type.Optional(Type.String({ maxLength: 255 })),
    encrypted: Type.Optional(Type.Boolean()),
  }),
});
const changeBody = closedObject({ share: closedObject({ ...changes, size: Type.Optional(size) }) });

export function shareRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const path = '/shares/:share_id';
  const theShare = async (request: Request) => {
    const wanted = parameter(request, 'share_id');
    const row = await getShareRow(core.db, wanted);
    if (!isVisible(request, row)) throw notFound('Share', wanted.slice(0, 64));
    return row;
  };
  const target = async (request: Request) => ({ project_id: (await theShare(request)).project_id });
  const bodyOf = async (id: string) => ({
    share: await shareView(core, await getShareRow(core.db, id)),
  });
  return [
    ...scoped.get('/shares', {
      policy: 'volume:share_get',
      handle: async (request) => ({ body: { shares: await listShares(core, projectOf(request)) } }),
    }),
    ...scoped.post('/shares', {
      policy: 'volume:share_create',
      body: createBody,
      handle: async (request) => {
        const { volume_type: typeName, ...spec } = request.body.share;
        const projectId = projectOf(request);
        const type = await (typeName
          ? visibleType(core.db, request, typeName)
          : defaultType(core, projectId));
        const id = await createShare(core, request, { ...spec, projectId, type });
        return { status: 202, body: await bodyOf(id) };
      },
    }),
    ...scoped.get(path, {
      policy: 'volume:share_get',
      target,
      handle: async (request) => ({ body: await bodyOf((await theShare(request)).id) }),
    }),
    ...scoped.put(path, {
      policy: 'volume:share_update',
      target,
      body: changeBody,
      handle: async (request) => {
        const { id } = await theShare(request);
        await changeShare(core, request, id, request.body.share);
        return { body: await bodyOf(id) };
      },
    }),
    ...scoped.delete(path, {
      policy: 'volume:share_delete',
      target,
      handle: async (request) => {
        await deleteShare(core, request, (await theShare(request)).id);
        return { status: 204 };
      },
    }),
  ];
}
