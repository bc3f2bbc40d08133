/**
 * The interface to the change feed's follower, which `replicator/feed/` implements. Its consumers
 * are container sync, S3 replication and asynchronous buckets.
 */

import type { ContainerName } from '../containers/container-name.ts';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';

export interface ScanPage {
  readonly names: readonly string[];
  /** Undefined at the end. */
  readonly next: string | undefined;
}

/** One target to which one container is replicated. */
export interface FeedDestination {
  /** Unique within the consumer and the container. A new key starts with a scan. */
  readonly key: string;
  readonly inFlightMax: number;
  /**
   * Brings the destination up to date with one name; must be idempotent. A failed name is retried
   * without delaying others. A failure with the fact `retryAfterMs` pauses the whole destination,
   * and a failure with `isDeferred` is not reported. Names from a scan always come through the
   * backlog.
   */
  send?(name: string, signal: AbortSignal, isFromBacklog: boolean): Promise<void>;
  /** Like `send`, for the container's own row. */
  sendSettings?(signal: AbortSignal): Promise<void>;
  /** Lists names that may be missing at the destination. The first position is empty. */
  scan(after: string, signal: AbortSignal): Promise<ScanPage>;
  /** Scans are repeated at this interval, as a check on the feed. */
  readonly auditMs?: number;
  /** The longest wait before a failed name is retried. */
  readonly retryMsMax?: number;
}

export interface FeedConsumer {
  /** Shown to operators, and part of stored keys. */
  readonly name: string;
  readonly remedy: string;
  /** The result depends only on the container's row. */
  destinations(container: Container): readonly FeedDestination[];
}

export interface JobProgress extends ContainerName {
  readonly id: string;
  /** Everything that was acknowledged before this time is at the destination. */
  readonly throughUs: number;
  readonly pendingObjects: number;
  readonly pendingBytes: number;
  /** The first few objects that fail, each with its reason. */
  readonly errors: readonly string[];
}

export interface FeedProgress {
  /** This time applies to every job that is not in `behind`. */
  readonly throughUs: number;
  readonly behind: readonly JobProgress[];
  /** The progress covers only these consumers. */
  readonly consumers: readonly string[];
  /** The containers with destinations. Only the follower's own process lists them. */
  readonly containers?: readonly Container[];
}

export interface Replication {
  /**
   * The returned function unregisters the consumer. The process with the most consumers becomes the
   * follower.
   */
  register(consumer: FeedConsumer): () => Promise<void>;
  /** Must precede a change that gives the container a destination. */
  follow(container: ContainerName): Promise<void>;
  /** Works in any process, and the result may be a second old. */
  progress(): Promise<FeedProgress>;
  /** Undefined unless this process is the follower. Reads no row. */
  localProgress(): Promise<FeedProgress | undefined>;
}

/** Called once, when the object service is created. `replicator/feed/` implements it. */
export type OpenReplication = (context: ObjectContext) => Replication & { close(): Promise<void> };

export const replicationWorkKind = 'replication';

export const jobIdOf = (container: Container, consumer: string, key: string): string =>
  `${container.id}/${consumer}/${key}`;
