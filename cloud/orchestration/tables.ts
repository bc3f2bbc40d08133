/** The service's tables. Times are microseconds since 1970; user input is encrypted. */

export type StackRow = {
  readonly id: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly user_name: string;
  readonly name: string;
  /** For a nested stack: its parent stack, and the name of its resource there. */
  readonly parent_id: string | null;
  readonly parent_resource: string | null;
  readonly depth: number;
  /** The newest revision, and the last one that the stack has converged to. */
  readonly wanted: number;
  readonly settled: number;
  /** The newest revision whose cleanup has begun, which a rollback returns to; 0 if none. */
  readonly committed: number;
  /** For a nested stack: 1 while it keeps replaced resources until its parent commits. */
  readonly has_leftovers: number;
  /** The action of the newest revision: CREATE, UPDATE, DELETE, ROLLBACK … */
  readonly action: string;
  readonly failure: string | null;
  /** The failure that caused a rollback. */
  readonly cause: string | null;
  /** The credential of the newest revision's requester; see `rights.ts`. */
  readonly delegation: string;
  /** The author of revisions and snapshots that were stored without one. */
  readonly inherited_author: string | null;
  readonly rollback: number;
  readonly timeout_mins: number | null;
  readonly tags_json: string;
  /** Encrypted: the seed of random strings. */
  readonly secret: string;
  readonly operation_id: string | null;
  readonly created_at_us: number;
  readonly updated_at_us: number | null;
  readonly deleted_at_us: number | null;
  readonly begun_at_us: number;
};

export type RevisionRow = {
  readonly stack_id: string;
  readonly number: number;
  readonly action: string;
  /** Encrypted: template, environment and files. */
  readonly content: string;
};

export type ResourceRow = {
  readonly id: string;
  readonly stack_id: string;
  readonly name: string;
  readonly type: string;
  readonly stands_for: string;
  readonly physical_id: string | null;
  readonly action: string;
  readonly status: 'IN_PROGRESS' | 'COMPLETE' | 'FAILED';
  readonly reason: string;
  readonly revision: number;
  readonly is_current: number;
  readonly requires_json: string;
  readonly deletion_policy: string;
  /** The credential of the author of the properties that its action uses. */
  readonly delegation: string;
  /** The credential of the user who adopted it. It never runs with more than that user's roles. */
  readonly adopted_by: string | null;
  /** Encrypted: the properties and the type's data. */
  readonly state: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
  readonly begun_at_us: number;
};

export type StackEventRow = {
  readonly id: string;
  readonly stack_id: string;
  readonly number: number;
  readonly resource_name: string;
  readonly physical_id: string | null;
  readonly type: string;
  readonly action: string;
  readonly status: string;
  readonly reason: string;
  readonly at_us: number;
};

export type ConfigRow = {
  readonly id: string;
  readonly project_id: string;
  readonly name: string;
  readonly group_name: string;
  /** Encrypted. */
  readonly content: string;
  readonly created_at_us: number;
};

export type DeploymentRow = {
  readonly id: string;
  readonly project_id: string;
  readonly server_id: string;
  readonly config_id: string;
  readonly action: string;
  readonly status: string;
  readonly reason: string;
  /** Encrypted: input and output values. */
  readonly content: string;
  readonly created_at_us: number;
  readonly updated_at_us: number | null;
};

export type SnapshotRow = {
  readonly id: string;
  readonly stack_id: string;
  readonly name: string | null;
  readonly status: string;
  readonly reason: string;
  /** Encrypted: the content and the resources' data. */
  readonly content: string;
  readonly created_at_us: number;
};

export type StackTables = {
  stack: StackRow;
  stack_revision: RevisionRow;
  stack_resource: ResourceRow;
  stack_event: StackEventRow;
  stack_config: ConfigRow;
  stack_deployment: DeploymentRow;
  stack_snapshot: SnapshotRow;
};
