/** The metering service's tables; measures themselves are stored in the cluster's rows. Times are microseconds since 1970. */

export type ArchivePolicyRow = {
  readonly name: string;
  readonly back_window: number;
  /** `Period`s. */
  readonly definition: string;
  /** Names of methods, with their signs. */
  readonly methods: string;
};

/** Which policy a metric has that names none: that of the longest pattern that fits its name. */
export type ArchiveRuleRow = {
  readonly name: string;
  readonly archive_policy_name: string;
  readonly metric_pattern: string;
};

export type ResourceTypeRow = {
  readonly name: string;
  /** Name → `Attribute`. */
  readonly attributes: string;
};

/** A revision of a resource: 0 is the present one, the others count up from 1. */
export type ResourceRow = {
  readonly id: string;
  readonly revision: number;
  readonly type: string;
  /** As it was named when it was made; ids that are no UUID become one. */
  readonly original_id: string;
  readonly creator_user_id: string;
  readonly creator_project_id: string;
  readonly user_id: string | null;
  readonly project_id: string | null;
  readonly started_at_us: number;
  readonly ended_at_us: number | null;
  readonly revision_start_us: number;
  readonly revision_end_us: number | null;
  /** Name → text or number; flags are 0 and 1, times microseconds. */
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
  /** Where its measures are stored: series that are written together share a group. */
  readonly series_group: string;
  readonly series: number;
  readonly created_at_us: number;
};

/** Groups whose measures are still to be deleted. */
export type ForgottenRow = {
  readonly series_group: string;
};

export type MeteringTables = {
  readonly metering_archive_policy: ArchivePolicyRow;
  readonly metering_archive_rule: ArchiveRuleRow;
  readonly metering_resource_type: ResourceTypeRow;
  readonly metering_resource: ResourceRow;
  readonly metering_metric: MetricRow;
  readonly metering_forgotten: ForgottenRow;
};
