/** The metering tables, without measures. Times are microseconds since 1970. */

export type ArchivePolicyRow = {
  readonly name: string;
  readonly back_window: number;
  /** A JSON array of `Period`. */
  readonly definition: string;
  readonly methods: string;
};

/** Selects a metric's default archive policy; the longest matching pattern wins. */
export type ArchiveRuleRow = {
  readonly name: string;
  readonly archive_policy_name: string;
  readonly metric_pattern: string;
};

export type ResourceTypeRow = {
  readonly name: string;
  readonly attributes: string;
};

/** A revision of a resource: 0 is the current one, and earlier ones count up from 1. */
export type ResourceRow = {
  readonly id: string;
  readonly revision: number;
  readonly type: string;
  /** The ID that the client supplied, which need not be a UUID. */
  readonly original_id: string;
  readonly creator_user_id: string;
  readonly creator_project_id: string;
  readonly user_id: string | null;
  readonly project_id: string | null;
  readonly started_at_us: number;
  readonly ended_at_us: number | null;
  readonly revision_start_us: number;
  readonly revision_end_us: number | null;
  /** JSON values by name; flags are 0 and 1, times microseconds. */
  readonly attributes: string;
};

export type MetricRow = {
  readonly id: string;
  readonly creator_user_id: string;
  readonly creator_project_id: string;
  readonly resource_id: string | null;
  readonly name: string | null;
  readonly unit: string | null;
  readonly archive_policy_name: string;
  /** Series that are written together share a group in the measure store. */
  readonly series_group: string;
  readonly series: number;
  readonly created_at_us: number;
};

export type PurgeQueueRow = {
  readonly series_group: string;
};

export type MeteringTables = {
  readonly metering_archive_policy: ArchivePolicyRow;
  readonly metering_archive_rule: ArchiveRuleRow;
  readonly metering_resource_type: ResourceTypeRow;
  readonly metering_resource: ResourceRow;
  readonly metering_metric: MetricRow;
  readonly metering_forgotten: PurgeQueueRow;
};
