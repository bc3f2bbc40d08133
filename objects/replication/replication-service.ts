/** Sends the changed objects of containers elsewhere. Container sync, S3 replication and asynchronous buckets are its consumers. */
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import type { DutyPlace } from '../duties.ts';

export interface ScanPage {
  readonly names: readonly string[];
  /** Undefined at the end. */
  readonly next: string | undefined;
}

/** One place to which one container is sent. */
export interface Destination {
  /** Unique within the consumer and the container. A new key starts with a scan. */
  readonly key: string;
  readonly inFlightMax: number;
  /**
   * Brings the destination up to date with the name's present state; must be idempotent. A name that fails is retried without holding up others.
   * A failure with the fact `retryAfterMs` pauses the whole destination instead, and one with `isDeferred` is not reported.
   */
  send?(name: string, signal: AbortSignal): Promise<void>;
  /** The same for the container's own row. */
  sendSettings?(signal: AbortSignal): Promise<void>;
  /** Names that the destination may lack, from a position that is empty at first. */
  scan(after: string): Promise<ScanPage>;
  /** Scans are repeated at this interval, as a check on the feed. */
  readonly auditMs?: number;
  /** The longest wait before a failed name is retried. */
  readonly retryMsMax?: number;
}

export interface Consumer {
  /** Shown to operators, and part of stored keys. */
  readonly name: string;
  readonly remedy: string;
  /** Depends only on the container's row. */
  destinations(container: Container): readonly Destination[];
}

export interface JobProgress extends DutyPlace {
  readonly id: string;
  /** Everything that was acknowledged before this time is at the destination. */
  readonly throughUs: number;
  readonly pendingObjects: number;
  readonly pendingBytes: number;
  /** The first few objects that fail, each with its reason. */
  readonly errors: readonly string[];
}

export interface Progress {
  /** Holds for every job that is not in `behind`. */
  readonly throughUs: number;
  readonly behind: readonly JobProgress[];
  /** It says nothing of other consumers than these. */
  readonly consumers: readonly string[];
  /** Those that have destinations. Only the follower's own process lists them. */
  readonly containers?: readonly Container[];
}

export interface Replication {
  /** Returns a function that removes the consumer. The process with the most consumers runs them for the cluster. */
  register(consumer: Consumer): () => Promise<void>;
  /** Must precede a change that gives the container a destination. */
  follow(container: DutyPlace): Promise<void>;
  /** From any process; up to a second old. */
  progress(): Promise<Progress>;
  /** Undefined unless this process is the follower. It reads no row. */
  localProgress(): Promise<Progress | undefined>;
}

/** Called once, when the object service is created. `replicator/feed/` implements it. */
export type OpenReplication = (context: ObjectContext) => Replication & { close(): Promise<void> };

export const replicationDuty = 'replication';

export const jobIdOf = (container: Container, consumer: string, key: string): string =>
  `${container.id}/${consumer}/${key}`;
