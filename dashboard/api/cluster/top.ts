/** Who causes the load on S3 and Swift now, and the switch that stops a key. */
import { cloudPath } from '../cloud.ts';
import { call } from '../http.ts';

export const topGroups = ['project', 'bucket', 'key'] as const;
export type TopGroup = (typeof topGroups)[number];

export interface TopRow {
  readonly name: string;
  readonly project: string;
  readonly user: string;
  readonly requests_per_second: number;
  readonly received_bytes_per_second: number;
  readonly sent_bytes_per_second: number;
  readonly client_errors_per_second: number;
  readonly server_errors_per_second: number;
  readonly latency_mean_ms: number;
  readonly queue_mean_ms: number;
}

export interface Top extends Readonly<Record<TopGroup, readonly TopRow[]>> {
  readonly is_sampled: boolean;
  readonly silent: readonly { readonly machine: string }[];
}

export const currentTop = async (): Promise<Top> =>
  (await call<{ top: Top }>(`${cloudPath}/top`)).top;

export const switchKey = (verb: 'suspend' | 'resume', access_key: string): Promise<void> =>
  call(`${cloudPath}/keys/${verb}`, { method: 'POST', body: { access_key } });
