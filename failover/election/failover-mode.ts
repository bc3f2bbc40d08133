/** The interface of the three failover modes, and the status that they report. */

export interface DatabaseReplicaStatus {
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
  /** Whether the controller's APIs are listening. */
  readonly serving: boolean;
  readonly term: number;
  /** Whether another member would take over automatically if the controller failed. */
  readonly automatic: boolean;
  /** Members to which a switchover is possible now. */
  readonly successors: readonly string[];
  readonly replicas: readonly DatabaseReplicaStatus[];
  /** Setup or repair that has not finished, as lines for the operator. */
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
export const pendingReplicas = (replicas: readonly DatabaseReplicaStatus[]): PendingItem[] =>
  replicas
    .filter(({ state }) => state !== 'running' && state !== 'streaming')
    .map(({ name, role, state }) => ({
      text: `the database ${role} on ${name} is ${state}`,
      ...(state === 'unreachable' && { cause: 'replica-down' }),
    }));

/** Removes the lost members, rebuilds the ring, runs `prepare`, and starts the control plane. */
export type ForcedTakeover = (term: number, prepare: () => Promise<void>) => Promise<void>;

/** A forced recovery skips this many terms, which the lost majority may have used. */
export const lostTermsMax = 1_000;

export interface FailoverMode {
  /** Complete only on the controller. */
  status(): ModeStatus;
  /** This member's own problems. */
  problems(): readonly string[];
  /**
   * Runs on the controller. Resolves when the handover has begun; the successor may not serve yet.
   */
  handOver(to: string): Promise<void>;
  /** On the controller: writes the database as a SQLite file. */
  exportTo?(path: string): Promise<void>;
  /** On the controller: true once the database's own CA belongs to that rotation. */
  replaceCa?(rotation: number): Promise<boolean>;
  /** Makes this member the controller. Absent where the database holds the election. */
  takeOver?(): Promise<void>;
  /** With `takeOver`: whether a controller that is still away has been replaced. */
  hasFailedOver?(): boolean;
  /** Takes over without a quorum. Returns the losses. */
  force(lead: ForcedTakeover): Promise<string[]>;
}
