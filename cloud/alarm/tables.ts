/** The alarm service's tables. Times are microseconds since 1970, lists and rules JSON. */

export type AlarmRow = {
  readonly id: string;
  readonly name: string;
  readonly description: string;
  readonly type: string;
  readonly rule: string;
  readonly enabled: number;
  readonly severity: string;
  readonly repeat_actions: number;
  readonly ok_actions: string;
  readonly alarm_actions: string;
  readonly insufficient_data_actions: string;
  readonly time_constraints: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly state: string;
  readonly state_reason: string;
  readonly state_at_us: number;
  readonly changed_at_us: number;
  readonly evaluated_at_us: number;
  /** The next evaluation time; null for disabled alarms and event alarms. */
  readonly next_at_us: number | null;
  /** The credential for `trust+` actions, encrypted by the identity service. */
  readonly delegation: string | null;
};

export type AlarmChangeRow = {
  readonly id: string;
  readonly alarm_id: string;
  /** `creation`, `rule change`, `state transition` or `deletion`. */
  readonly type: string;
  readonly detail: string;
  readonly user_id: string;
  readonly project_id: string;
  readonly on_behalf_of: string;
  readonly severity: string;
  readonly at_us: number;
};

/** The cursor in the event feed. The single row exists while there are event alarms. */
export type AlarmFeedRow = { readonly id: number; readonly cursor: string };

export type AlarmTables = {
  readonly alarm: AlarmRow;
  readonly alarm_change: AlarmChangeRow;
  readonly alarm_feed: AlarmFeedRow;
};
