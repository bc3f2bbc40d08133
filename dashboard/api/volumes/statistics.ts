/** The space, clients, I/O and mirror lag of volumes. */
import { callVolumeApi } from './volumes.ts';

/** In seconds. */
export const ioSpans = { minutes: 300, hour: 3_600, day: 86_400 } as const;
export type IoSpan = keyof typeof ioSpans;

export type IoSeries =
  | `${'reads' | 'writes' | 'read_bytes' | 'written_bytes'}_per_second`
  | `${'read' | 'write' | 'flush'}_latency_ms`;

/** Each series has one value for each of `times`, which are in seconds since 1970. */
export type Io = { readonly times: readonly number[] } & Readonly<
  Record<IoSeries, readonly (number | null)[]>
>;

export interface VolumeClient {
  readonly kind: 'server' | 'nbd' | 'iscsi';
  readonly attachment_id: string | null;
  readonly server_id: string | null;
  readonly export_name: string | null;
  readonly address: string | null;
  readonly read_only: boolean;
  readonly connected_at: string;
}

export interface VolumeHolder {
  readonly attachment: string;
  readonly kind: 'taken' | 'export' | 'server';
  readonly host: string;
  readonly since: string | null;
  readonly connected: boolean;
}

export interface VolumeStatistics {
  readonly volume_id: string;
  readonly size_bytes: number;
  /** Both fields are null while the volume's machine is unreachable. */
  readonly used_bytes: number | null;
  readonly stored_bytes: number | null;
  readonly snapshot_bytes: number | null;
  /** What deleted volumes keep for this clone, and how much of that the quota counts. */
  readonly deleted_parent_bytes: number;
  readonly extra_quota_gib: number;
  /** Null unless the volume's type has a retention period. */
  readonly restorable_since: string | null;
  readonly mirror: { readonly region: string; readonly lag_seconds: number | null } | null;
  readonly clients: readonly VolumeClient[];
  readonly holders: readonly VolumeHolder[];
  /** The exports that may not write until they are released. */
  readonly fenced: readonly string[];
  /** Null if the volume had no request in the span. */
  readonly io: Io | null;
}

export interface Statistics {
  readonly statistics: readonly VolumeStatistics[];
  /** False if a machine did not answer. */
  readonly complete: boolean;
  readonly until: number;
  readonly step_seconds: number;
}

export const statisticsMax = 100;

export const statisticsOf = (ids: readonly string[], span?: IoSpan): Promise<Statistics> =>
  callVolumeApi(`/volume-statistics?ids=${ids.join(',')}${span ? `&span=${span}` : ''}`);
