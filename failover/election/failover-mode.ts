/** What the three ways of choosing a controller have in common. */

export interface ReplicaLine {
  readonly name: string;
  readonly role: 'primary' | 'standby' | 'spare';
  /** `running` or `streaming` when healthy. */
  readonly state: string;
  readonly lagBytes?: number;
}

export interface FailoverStatus {
  /** SQLite with a log in the ring, PostgreSQL run by Pileus, or the database of `state.url`. */
  readonly database: 'sqlite' | 'managed' | 'external';
  readonly controller: string | null;
  /** The controller's APIs answer. */
  readonly serving: boolean;
  readonly term: number;
  /** Another member takes over by itself if the controller dies. */
  readonly automatic: boolean;
  /** Members to which a switchover is possible now. */
  readonly successors: readonly string[];
  readonly replicas: readonly ReplicaLine[];
  /** What is still being set up, or needs repair. */
  readonly pending: readonly string[];
}

/** A line of `FailoverStatus.pending`. Only the causes that affect a join have a name. */
export interface PendingItem {
  readonly text: string;
  readonly cause?: 'replica-down' | 'migration-failed';
}

export interface ModeStatus
  extends Pick<FailoverStatus, 'database' | 'automatic' | 'successors' | 'replicas'> {
  readonly pending: readonly PendingItem[];
}

/** One item for each replica that is not healthy, in the order of `replicas`. */
export const pendingReplicas = (replicas: readonly ReplicaLine[]): PendingItem[] =>
  replicas
    .filter(({ state }) => state !== 'running' && state !== 'streaming')
    .map(({ name, role, state }) => ({
      text: `the database ${role} on ${name} is ${state}`,
      ...(state === 'unreachable' && { cause: 'replica-down' }),
    }));

export interface RecoverReport {
  readonly controller: string;
  readonly term: number;
  readonly removedMembers: readonly string[];
  /** What was lost, or may have been. */
  readonly losses: readonly string[];
}

/** Removes the lost members, rebuilds the ring, runs `prepare`, and starts the control plane. */
export type ForcedLead = (term: number, prepare: () => Promise<void>) => Promise<void>;

/** A lost majority may have used terms that no survivor has heard of. */
export const lostTermsMax = 1_000;

export interface FailoverMode {
  /** Complete only on the controller. */
  status(): ModeStatus;
  /** Of this member. */
  problems(): readonly string[];
  /** On the controller. Resolves when the successor was told; it may not serve yet. */
  handOver(to: string): Promise<void>;
  /** On the controller: writes the database as a SQLite file. */
  exportTo?(path: string): Promise<void>;
  /** Makes this member the controller. Absent where an election does that. */
  takeOver?(): Promise<void>;
  /** Takes over without a quorum. Returns the losses. */
  force(lead: ForcedLead): Promise<string[]>;
}
