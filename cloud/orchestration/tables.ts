/** The orchestration service's tables. Times are microseconds since 1970; user input may contain secrets and is encrypted. */

export type StackRow = {
  readonly id: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly user_name: string;
  readonly name: string;
  /** Of a stack that belongs to a resource: whose, and the resource's name there. */
  readonly parent_id: string | null;
  readonly parent_resource: string | null;
  readonly depth: number;
  /** The newest revision, and the one that everything was last brought to. */
  readonly wanted: number;
  readonly settled: number;
  /** The newest revision whose cleanup has begun, and the target of a rollback; 0 if there is none. */
  readonly committed: number;
  /** Of a nested stack: 1 while it keeps replaced resources until the stack around it commits. */
  readonly has_leftovers: number;
  /** What the newest revision is for: CREATE, UPDATE, DELETE, ROLLBACK … */
  readonly action: string;
  /** Why the newest revision came to nothing. */
  readonly failure: string | null;
  /** Why there was a rollback. */
  readonly cause: string | null;
  /** Of the user who asked for the newest revision; see `stack-resources/rights.ts`. */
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
  /** When the newest revision was written. */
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
  /** Of the author of the properties that its action uses. */
  readonly delegation: string;
  /** The delegation of the user who supplied its id and data, if it was adopted. It never runs with more than that user's roles. */
  readonly adopted_by: string | null;
  /** Encrypted: properties and what the type keeps. */
  readonly state: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
  /** When the action that is under way began. */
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
  /** Encrypted: values that go in and come out. */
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
