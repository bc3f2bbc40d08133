/** The hooks that `replicator/regions/buckets/` sets once the cloud has joined a region. */

import { Failure, type Random, randomHex } from '#common';
import type {
  Container,
  ContainerService,
  CreateContainer,
} from '../containers/container-service.ts';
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
  /**
   * Changes with a rollback: the link is cut at first, and the epoch changes once the rollback is
   * noticed.
   */
  linkState(): string;
  statusOf(container: Container, info: ObjectInfo): 'PENDING' | 'COMPLETED' | 'REPLICA';
  /** Creates every container, even a container that stays in this region. */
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
