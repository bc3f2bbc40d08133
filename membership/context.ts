/** The process's components, and the settings that this module reads. */
import type { ApiSettings } from '#cloud/api/settings';
import type { ProcessContext } from '#common';
import type { ReplicatorSettings } from '#replicator/settings';
import type { WireSettings } from '#wire/settings';

export interface MembershipSettings {
  readonly cloud: {
    readonly memberTimeoutMs: number;
    readonly drainAfterMs: number;
    readonly waveMovesMax: number;
  };
  readonly proxy: { readonly erasurePolicies: string };
  readonly s3: { readonly baseDomains: string; readonly websiteDomains: string };
  readonly api: ApiSettings;
  readonly replicator: ReplicatorSettings;
  readonly wire: WireSettings;
}

export type MembershipContext = ProcessContext<MembershipSettings>;
