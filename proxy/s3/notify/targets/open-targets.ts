/** Puts together what a worker needs of the targets. It reads nothing yet. */

import type { MasterSecret } from '#common/crypto/master-keys';
import type { S3Settings } from '../../settings.ts';
import { type LiveParts, LiveTargets } from './live-targets.ts';
import { TargetAdmin, type TargetAdminParts } from './target-admin.ts';
import { type StoreParts, TargetStore } from './target-store.ts';

export interface TargetParts
  extends Pick<StoreParts, 'objects' | 'random'>,
    Omit<TargetAdminParts, 'store'>,
    Pick<LiveParts, 'log' | 'refreshMs'> {
  /** The cluster secret. If absent, only the setting has targets. */
  readonly secret?: MasterSecret | undefined;
  readonly settings: Pick<S3Settings, 'notificationTargets'>;
}

export function openTargets(parts: TargetParts) {
  const { secret, settings } = parts;
  const setting = settings.notificationTargets;
  const store = secret && new TargetStore({ ...parts, secret, setting });
  const ofSetting = {
    list: async () => new Map(setting.map(({ name, definition }) => [name, { definition }])),
    copySetting: async () => undefined,
  };
  return {
    targets: new LiveTargets({ ...parts, store: store ?? ofSetting }),
    targetAdmin: store && new TargetAdmin({ ...parts, store }),
  };
}
