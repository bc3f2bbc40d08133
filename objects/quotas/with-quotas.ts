/**
 * The object service for work on behalf of a project: every write that adds a row or bytes needs
 * quota. Reading, deleting and completing an upload never do.
 */
import { isFailure } from '#common';
import type { ContainerService } from '../containers/container-service.ts';
import { defaultPolicy } from '../containers/containers.ts';
import type { ObjectOperations, PutObject } from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { objectOfSize, unlimitedClaim, withClaim } from './quota-service.ts';

const sizeOf = ({ body, length }: Pick<PutObject, 'body' | 'length'>): number =>
  Buffer.isBuffer(body) ? body.length : (length ?? 0);

export function withQuotas(service: ObjectService): ObjectService {
  const { objects, uploads, containers, quotas } = service;
  return {
    ...service,
    objects: {
      ...objects,
      put: (request) => {
        if (request.quota?.isOpen === true || request.frees === true) return objects.put(request);
        return withClaim(quotas.claim(request.container, objectOfSize(sizeOf(request))), (quota) =>
          objects.put(quota === unlimitedClaim ? request : { ...request, quota }),
        );
      },
      copy: (request) =>
        withClaim(
          quotas.claim(request.target.container, objectOfSize(request.source.info.size)),
          () => objects.copy(request),
        ),
      delete: limitingMarkers(service),
    },
    uploads: {
      ...uploads,
      create: (ref, fields) =>
        withClaim(quotas.claim(ref.container, objectOfSize(0)), () => uploads.create(ref, fields)),
      putPart: (request) =>
        withClaim(
          quotas.claim(request.container, { bytes: sizeOf(request), entries: 1 }),
          (quota) => uploads.putPart({ ...request, quota }),
        ),
    },
    containers: { ...containers, create: limitingContainers(service) },
  };
}

/** A marker that hides an object is always accepted. Other markers have no bound but the quota. */
function limitingMarkers({ objects, quotas }: ObjectService): ObjectOperations['delete'] {
  return async (ref, options = {}) => {
    // The home region decides a conditional deletion, and cannot call back.
    const goesHome = options.conditions !== undefined && regionsOf(ref.container) !== undefined;
    if (goesHome || options.versionId !== undefined || options.onlyIf !== undefined)
      return await objects.delete(ref, options);
    const admitMarker = async () => (await quotas.claim(ref.container, { entries: 1 })).release();
    if (options.replicaOf !== undefined) await admitMarker();
    return await objects.delete(ref, { ...options, admitMarker });
  };
}

function limitingContainers({ containers, quotas }: ObjectService): ContainerService['create'] {
  return (request) => {
    const { account, name, policy = defaultPolicy } = request;
    const claiming = quotas.claim({ account, policy }, { entries: 1 }).catch(async (refusal) => {
      // Clients create their container before each job, even before a job that only deletes.
      await containers.open(account, name).catch((error: unknown) => {
        throw isFailure(error, 'missing') ? refusal : error;
      });
      return unlimitedClaim;
    });
    return withClaim(claiming, () => containers.create(request));
  };
}
