/** Sends the operations on a container to the region that must decide them. */
import type { Container, ContainerService } from '../containers/container-service.ts';
import { fetchContainer } from '../containers/read-container.ts';
import type { ObjectContext } from '../context.ts';
import type { ObjectOperations, ObjectRef } from '../object-service.ts';
import { versioningOf } from '../versions/versioning.ts';
import { regionsOf } from './bucket-regions.ts';
import type { ContainerUpdate } from './region-hooks.ts';

class HasCopies extends Error {
  readonly container: Container;

  constructor(container: Container) {
    super('The home region changes this container');
    this.container = container;
  }
}

export function withRegionalObjects(
  { regions }: ObjectContext,
  local: ObjectOperations,
): ObjectOperations {
  const isLocal = ({ container }: ObjectRef) => regionsOf(container) === undefined;
  return {
    ...local,
    update: async (ref, change, options) =>
      await (options?.changesLock !== true || isLocal(ref)
        ? local.update(ref, change, options)
        : regions.of(ref.container).lockAtHome(ref, change, options)),
    delete: async (ref, options = {}) => {
      const isOfVersion = options.versionId !== undefined && versioningOf(ref.container) !== 'off';
      const isDecided = isOfVersion || (options.conditions ?? options.onlyIf) !== undefined;
      return await (isDecided && !isLocal(ref)
        ? regions.of(ref.container).deleteAtHome(ref, options)
        : local.delete(ref, options));
    },
    restore: async (ref, choice) =>
      await (isLocal(ref) ? local : regions.of(ref.container)).restore(ref, choice),
  };
}

export function withRegionalContainers(
  context: ObjectContext,
  local: ContainerService,
): ContainerService {
  const { regions } = context;
  return {
    ...local,
    create: (request) => regions.joined?.createBucket(request) ?? local.create(request),
    update: async (container, change, options) => {
      const ifLocal: ContainerUpdate = (present) => {
        if (regionsOf(present) !== undefined) throw new HasCopies(present);
        return change(present);
      };
      return await local.update(container, ifLocal, options).catch((error: unknown) => {
        if (!(error instanceof HasCopies)) throw error;
        return regions.of(error.container).changeBucket(error.container, change);
      });
    },
    delete: async (account, name) => {
      // This also renews the cached row, on which a sole coordinator's deletion relies.
      const container = (await fetchContainer(context, { account, name }))?.container;
      if (container === undefined || regionsOf(container) === undefined)
        await local.delete(account, name);
      else await regions.of(container).deleteBucket(container);
    },
  };
}
