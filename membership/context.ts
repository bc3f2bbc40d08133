/** The process's components, and the settings that this module reads. */

import type { ProcessContext } from '#common';
import type { ApiSettings } from '#core/api/settings';
import type { ObjectSettings } from '#objects/settings';
import type { ReplicatorSettings } from '#replicator/settings';
import type { WireSettings } from '#wire/settings';

export interface MembershipSettings {
  readonly cloud: {
    readonly memberTimeoutMs: number;
    readonly drainAfterMs: number;
    readonly waveMovesMax: number;
  };
  readonly proxy: Pick<ObjectSettings, 'erasurePolicies'>;
  readonly s3: Readonly<Record<'baseDomains' | 'websiteDomains', readonly string[]>>;
  readonly api: ApiSettings;
  readonly replicator: ReplicatorSettings;
  readonly wire: WireSettings;
}

export type MembershipContext = ProcessContext<MembershipSettings>;
