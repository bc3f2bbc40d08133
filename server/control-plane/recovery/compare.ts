/**
 * Compares each service with the storage. A comparison may repair what the next comparison reads.
 */

import type { Images } from '#cloud/image';
import { isFailure } from '#common';
import type { Compute } from '#compute-hooks';
import type { Identity } from '#core/identity';
import { type Differences, type Operations, orUnchecked, unlessMissing } from '#core/operations';
import type { Secrets } from '#core/secret';
import type { StoredKeys } from '#core/secret/stored-keys';
import type { VolumeRecovery } from '#core/volume';
import { accountOf } from '#proxy/authenticator';
import type { Rows } from '#quorum';
import {
  type GatewayCalls,
  imageContainer,
  type ObjectStore,
} from '../../interfaces/storage-calls.ts';
import { serviceProject } from '../service-project.ts';
import { keepingUsedKeys } from '../volumes/key-users.ts';
import { backupCatalog } from './backup-catalog.ts';

export interface CompareSources {
  readonly identity: Identity;
  readonly operations: Operations;
  readonly gateway: GatewayCalls;
  readonly objects: ObjectStore;
  readonly tables: Rows;
  /** Fails while one of these services is enabled and not running. */
  services(): ComparedServices;
}

interface ComparedServices {
  readonly secrets: Secrets;
  readonly keyCopies: StoredKeys;
  readonly volumes: VolumeRecovery;
  /** Undefined with `--only storage`, as is `compute`. */
  readonly images: Pick<Images, 'compare'> | undefined;
  readonly compute: Pick<Compute, 'compare' | 'isServerDisk'> | undefined;
}

type CompareParts = CompareSources & ComparedServices;

export async function* compareAll(
  sources: CompareSources,
  projectIds: readonly string[],
): Differences {
  let services: ComparedServices;
  try {
    services = sources.services();
  } catch (error) {
    if (!isFailure(error)) throw error;
    // Without a service's records, its data would appear orphaned.
    const detail = `could not be compared: ${error.message}`;
    yield { resource: 'database', id: 'all', kind: 'unchecked', atRisk: true, detail };
    return;
  }
  yield* compareWith({ ...sources, ...services }, projectIds);
}

async function* compareWith(parts: CompareParts, projectIds: readonly string[]): Differences {
  const { identity, gateway, images, volumes, compute } = parts;
  const store = gateway.volumes;
  const service = await serviceProject(identity);
  const inUse = await parts.operations.restore.idsInUse();
  const all = (resource: string, differences: Differences) =>
    orUnchecked({ resource, id: 'all', atRisk: true }, differences);
  const users = {
    volumes: store,
    identity: { projectIds: async () => [...projectIds] },
    images: undefined,
  };
  yield* all('key', keepingUsedKeys(gateway.keys.compare(), users));
  yield* all('volume', volumes.compare({ store, keys: parts.secrets.forVolumes, inUse }));
  const attached = new Map<string, Promise<Map<string, string>>>();
  if (compute !== undefined)
    yield* all(
      'server',
      compute.compare({
        getVolume: (id) => store.get(id),
        hasAttachment: (id) => volumes.hasAttachment(id),
        foundAttachments: (server) => volumes.recoveredAttachments(server),
        findAttached: async (projectId, attachmentId) => {
          const index = attached.getOrInsertComputed(projectId, () =>
            attachmentsOf(gateway, projectId),
          );
          return (await index).get(attachmentId);
        },
      }),
    );
  const defaultOwner = (await identity.projectId('admin')) ?? null;
  const storedIds = imageData(parts, service);
  yield* all('image', images?.compare({ storedIds, defaultOwner }) ?? withoutService(storedIds));
  const projects = [...new Set([...projectIds, ...(await identity.projectIds())])];
  for (const id of projects)
    yield* orUnchecked(
      { resource: 'project', id, projectId: id },
      unknownVolumes(parts, { id, service }),
    );
  yield* orUnchecked({ resource: 'key', id: 'unused' }, unusedKeys(parts, projects));
  yield* orUnchecked({ resource: 'volume', id: 'write-logs' }, lostLogs(gateway));
}

async function* lostLogs({ lostLogs: logs }: GatewayCalls): Differences {
  for (const { contentId, volumeId, name, project } of await logs.list())
    yield {
      resource: 'volume',
      id: volumeId,
      kind: 'changed',
      projectId: project,
      detail: `${JSON.stringify(name)} has lost its last flushed writes, if any, with the only copy of its write log`,
      adopt: () => logs.accept(contentId).then(() => 'kept as it is'),
    };
}

/** A backup from the time of `--only storage` was restored over storage that has images. */
async function* withoutService(imageIds: AsyncIterable<string>): Differences {
  for await (const id of imageIds)
    yield {
      resource: 'image',
      id,
      kind: 'unchecked',
      atRisk: true,
      detail: 'is in the storage, and the image service is not enabled: start with --only all',
    };
}

/** Key copies that have no secret, and that no volume or cataloged backup uses. */
async function* unusedKeys(parts: CompareParts, projects: readonly string[]): Differences {
  const keys = parts.secrets.forVolumes;
  const unused = new Set<string | null | undefined>();
  for await (const id of parts.keyCopies.ids()) if (await keys.isLost(id)) unused.add(id);
  if (unused.size === 0) return;
  for (const project of projects)
    for await (const { encryption } of volumesOf(parts.gateway, project))
      unused.delete(encryption?.keyId);
  const catalog = backupCatalog(parts.tables);
  for await (const id of catalog.ids()) unused.delete((await catalog.find(id))?.encryption_key_id);
  for (const id of [...unused].filter((one) => typeof one === 'string'))
    yield {
      resource: 'key',
      id,
      kind: 'unknown',
      detail: 'is in the storage, but no secret, volume or known backup uses it',
      delete: () => keys.destroyLost(id).then(() => 'destroyed'),
    };
}

async function* unknownVolumes(
  parts: CompareParts,
  project: { readonly id: string; readonly service: string },
): Differences {
  const { gateway, volumes, compute } = parts;
  const keys = parts.secrets.forVolumes;
  let inUse: ReadonlySet<string> | undefined;
  for await (const stored of volumesOf(gateway, project.id)) {
    if (
      (stored.sealed && project.id === project.service) ||
      (await compute?.isServerDisk(stored.id))
    )
      continue;
    inUse ??= await parts.operations.restore.idsInUse();
    if (inUse.has(stored.id)) continue;
    const difference = await volumes.findUnknown({ store: gateway.volumes, keys, inUse }, stored);
    if (difference !== undefined) yield difference;
  }
}

async function* volumesOf({ volumes }: GatewayCalls, projectId: string) {
  let marker: string | undefined;
  do {
    const page = await volumes.list(projectId, marker === undefined ? {} : { marker });
    for (const { id } of page.entries) {
      const volume = await unlessMissing(volumes.get(id));
      if (volume?.project === projectId) yield volume;
    }
    marker = page.next;
  } while (marker !== undefined);
}

/** Attachment id → volume id. */
async function attachmentsOf(
  gateway: GatewayCalls,
  projectId: string,
): Promise<Map<string, string>> {
  const index = new Map<string, string>();
  for await (const volume of volumesOf(gateway, projectId))
    for (const { id } of await gateway.volumes.listAttachments(volume.id)) index.set(id, volume.id);
  return index;
}

/** Image data is an object or a read-only volume of the service project, or both with one ID. */
async function* imageData(
  { objects, gateway }: CompareParts,
  service: string,
): AsyncIterable<string> {
  const ids = new Set<string>();
  for await (const { id, sealed } of volumesOf(gateway, service)) if (sealed) ids.add(id);
  const container = await unlessMissing(
    objects.containers.open(accountOf(service), imageContainer),
  );
  for (let marker = '', more = true; more && container !== undefined;) {
    const page = await objects.containers.list(container, { limit: 1_000, marker });
    for (const { name } of page.entries) {
      marker = name ?? marker;
      // `ID.1`, `ID.2` and so on are further pieces of `ID`.
      if (name !== undefined && !name.includes('.')) ids.add(name);
    }
    more = page.more;
  }
  yield* ids;
}
