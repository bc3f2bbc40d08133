/** The operations that differ in a container that is being imported. */
import { beginForeignListing } from '#common';
import { openEncrypted } from '../blobs/stored-object.ts';
import type { ContainerService } from '../containers/container-service.ts';
import type {
  ObjectFields,
  ObjectInfo,
  ObjectOperations,
  ObjectRef,
  WriteConditions,
} from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import type { UploadService } from '../uploads/upload-service.ts';
import { ActiveImport, type ImportParts } from './active-import.ts';
import { isImporting } from './import-service.ts';
import { copyHistory, deleteImported, ensureCopied } from './local-writes.ts';
import { mergeObjects } from './merge-objects.ts';
import { mergeVersions } from './merge-versions.ts';
import { withoutOrigin } from './origin.ts';
import { readThrough } from './read-through.ts';

export type LocalService = Pick<ObjectService, 'objects' | 'containers' | 'uploads'>;
export type ImportingService = ObjectOperations &
  Pick<ContainerService, 'list' | 'listVersions'> &
  Pick<UploadService, 'complete'>;

export function importingService(
  parts: ImportParts,
  { objects, containers, uploads }: LocalService,
): ImportingService {
  const open = ({ container }: Pick<ObjectRef, 'container'>) => new ActiveImport(parts, container);
  const beforeWrite = async (ref: ObjectRef, conditions: WriteConditions | undefined) => {
    if (conditions !== undefined) await ensureCopied(open(ref), ref.name, { conditions });
  };
  const beforeSharing = async (sources: readonly ObjectRef[]) => {
    for (const ref of sources)
      if (isImporting(ref.container)) await ensureCopied(open(ref), ref.name);
  };
  const changing =
    (apply: ObjectOperations['update']): ObjectOperations['update'] =>
    async (ref, change, options) => {
      await ensureCopied(open(ref), ref.name, options);
      const asLocal = (present: ObjectInfo): ObjectFields => {
        const fields = change(present);
        return { ...fields, system: withoutOrigin(fields.system) };
      };
      return await apply(ref, asLocal, options);
    };
  return {
    get: (ref, choice) =>
      readThrough(open(ref), {
        name: ref.name,
        versionId: choice?.versionId,
        stores: true,
        local: () => objects.get(ref, choice),
        remote: (object, isStored) =>
          isStored ? openEncrypted(parts.context, object, choice?.customerKey) : object,
      }),
    head: (ref, choice) =>
      readThrough(open(ref), {
        name: ref.name,
        versionId: choice?.versionId,
        stores: false,
        local: () => objects.head(ref, choice),
        remote: ({ info }) => parts.context.encryption.open(info),
      }),
    put: (request) => beforeWrite(request, request.conditions).then(() => objects.put(request)),
    copy: (request) =>
      beforeWrite(request.target, request.conditions).then(() => objects.copy(request)),
    complete: (request) =>
      beforeWrite(request, request.conditions).then(() => uploads.complete(request)),
    update: changing(objects.update),
    move: changing(objects.move),
    delete: (ref, options) =>
      deleteImported(open(ref), { ...options, name: ref.name }, () => objects.delete(ref, options)),
    restore: (ref, choice) =>
      copyHistory(open(ref), ref.name).then(() => objects.restore(ref, choice)),
    link: (source, target) => beforeSharing([source]).then(() => objects.link(source, target)),
    lend: (request) => beforeSharing(request.sources).then(() => objects.lend(request)),
    hold: (request) => beforeSharing(request.sources).then(() => objects.hold(request)),
    list: async (container, request) => {
      await beginForeignListing();
      const listLocal = () => containers.list(container, request);
      return await mergeObjects(open({ container }), request, listLocal);
    },
    listVersions: async (container, request) => {
      await beginForeignListing();
      return await mergeVersions(open({ container }), request, (range) =>
        containers.listVersions(container, range),
      );
    },
  };
}
