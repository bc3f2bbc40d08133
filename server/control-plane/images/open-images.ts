/** Opens the image service over the object store and the block gateway. */

import { createImages, type Images, type ImageVolumes } from '#cloud/image';
import { guestWorkflow } from '#cloud/image/guest-image';
import { Failure } from '#common';
import { ensureFeature } from '#common/system/packages';
import { withoutHoles } from '#common/system/sparse';
import { authenticatorFor, type Identity } from '#core/identity';
import type { Endpoints } from '#membership/endpoints';
import type { DataFolder } from '#membership/folder/data-folder';
import { accountOf } from '#proxy/authenticator';
import { hostPackagesWorkflow } from '../../host/host-packages.ts';
import {
  type GatewayCalls,
  imageContainer,
  type ObjectStore,
} from '../../interfaces/storage-calls.ts';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';
import { serviceProject } from '../service-project.ts';
import { userObjects } from './image-objects.ts';
import { imageStore } from './image-store.ts';

export interface ImagesParts
  extends Pick<ControlCore, 'state' | 'operations' | 'quotas' | 'events' | 'policies'> {
  readonly folder: DataFolder;
  readonly identity: Identity;
  readonly objects: ObjectStore;
  readonly gateway: GatewayCalls;
  readonly endpoints: Endpoints;
}

export async function openImages(
  parts: ImagesParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Images> {
  const { settings, random } = context;
  const { state, operations, quotas, events } = parts;
  const project = await serviceProject(parts.identity);
  const images = await createImages({
    state,
    operations,
    quotas,
    events,
    policy: parts.policies.image ?? {},
    settings: settings.image,
    clock: context.clock,
    random,
    log: context.log.child({ room: 'image' }),
    observers: context.observers,
    store: imageStore(parts.objects, project),
    objects: userObjects({
      objects: parts.objects,
      identity: parts.identity,
      endpoints: parts.endpoints,
      imageAccount: accountOf(project),
      imageContainer,
    }),
    volumes: imageVolumes(parts.gateway, project),
    scratch: parts.folder.path('run', 'images'),
    prepareContainers: () => ensureFeature('containerImages', 'Container images'),
    holder: `${context.clusterId}/${context.name}`,
    authenticate: authenticatorFor(parts.identity, 'image'),
  });
  opened.defer(() => images.close());
  operations.add([
    guestWorkflow(images.local, () => parts.identity.projectId('admin')),
    hostPackagesWorkflow(context.log),
  ]);
  return images;
}

/** Read-only backing volumes. They have their content's ID, so a partial volume is found again. */
function imageVolumes({ volumes }: GatewayCalls, project: string): ImageVolumes {
  const find = (name: string) => volumes.find(project, name);
  return {
    ensure: async ({ id, sizeBytes, bytes }) => {
      const present = await find(id);
      if (present?.state === 'ready') return present.id;
      if (present !== undefined) await volumes.delete(present.id, { force: true });
      const from = { stream: bytes };
      const volume = await volumes.create({ id, name: id, project, sizeBytes, from, sealed: true });
      return volume.id;
    },
    clone: async (id, source) => {
      const present = await find(id);
      if (present !== undefined) return present.id;
      const volume = await volumes.create({ id, name: id, project, sealed: true, from: source });
      return volume.id;
    },
    open: async (id, options) => {
      const present = await find(id);
      if (present === undefined)
        throw new Failure(
          'missing',
          'no-image-volume',
          'The image has no backing volume. Use an active image in a disk format',
        );
      const read = (offset: number, length: number) =>
        volumes.read(present.id, { ...options, offset, length });
      return {
        sizeBytes: present.sizeBytes,
        needsKey: present.encryption !== undefined,
        read: (offset, length) => withoutHoles(read(offset, length)),
        readSparse: () => read(0, present.sizeBytes),
      };
    },
    dataBytes: async (id) => {
      const present = await find(id);
      return present === undefined ? 0 : (await volumes.usage(present.id)).liveBytes;
    },
    delete: async (id) => {
      const present = await find(id);
      if (present !== undefined) await volumes.delete(present.id, { force: true });
    },
  };
}
