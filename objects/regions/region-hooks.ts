/** The hooks that `replicator/regions/buckets/` sets once the cloud has joined a region. */

import { Failure, type Random, randomHex } from '#common';
import type {
  Container,
  ContainerService,
  CreateContainer,
} from '../containers/container-service.ts';
import { fetchContainer } from '../containers/read-container.ts';
import type { ObjectContext } from '../context.ts';
import type {
  DeleteOptions,
  DeleteOutcome,
  ObjectInfo,
  ObjectOperations,
  ObjectRef,
  PutOutcome,
  WriteConditions,
} from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { versioningOf } from '../versions/versioning.ts';
import { regionsOf } from './bucket-regions.ts';

export type ContainerUpdate = Parameters<ContainerService['update']>[1];

export interface Proposal extends ObjectRef {
  readonly conditions: WriteConditions;
  readonly row: ObjectRow;
  readonly inline: Buffer;
}

export interface JoinedBuckets extends Pick<ObjectOperations, 'restore'> {
  /** The local region comes first. */
  regionNames(): readonly string[];
  policyNames(): readonly string[];
  /** Differs after a rollback: by the epoch once it is noticed, and by the cut that hides it. */
  linkState(): string;
  statusOf(container: Container, info: ObjectInfo): 'PENDING' | 'COMPLETED' | 'REPLICA';
  /** Creates every container, also one that stays in this region. */
  createBucket(request: CreateContainer): ReturnType<ContainerService['create']>;
  changeBucket(container: Container, change: ContainerUpdate): Promise<Container>;
  deleteBucket(container: Container): Promise<void>;
  /** For lifecycle rules. Fails if another region may have newer settings. */
  currentSettings(container: Container): Promise<Container>;
  propose(proposal: Proposal): Promise<PutOutcome>;
  deleteAtHome(ref: ObjectRef, options: DeleteOptions): Promise<DeleteOutcome>;
  lockAtHome: ObjectOperations['update'];
}

export class RegionHooks {
  joined: JoinedBuckets | undefined;
  /** The latest clock reading that this process has stamped a write with. */
  stampedUs = 0;
  private readonly random: Random;
  private authorship: { readonly linkState: string; readonly author: string } | undefined;

  constructor(random: Random) {
    this.random = random;
  }

  /**
   * The author of this process's updates (`stamps/revisions.ts`). A rollback ends the process or,
   * if the snapshot includes its memory, changes the state of the link.
   */
  author(): string {
    const linkState = this.joined?.linkState() ?? '';
    if (this.authorship?.linkState !== linkState)
      this.authorship = { linkState, author: randomHex(this.random, 6) };
    return this.authorship.author;
  }

  of({ name }: Container): JoinedBuckets {
    if (this.joined !== undefined) return this.joined;
    const message = `This API node has no link to the other regions of container ${name}. Send the request to a member of the cluster`;
    throw new Failure('unreachable', 'region-unreachable', message);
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

class HasCopies extends Error {
  readonly container: Container;

  constructor(container: Container) {
    super('The home region changes this container');
    this.container = container;
  }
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
