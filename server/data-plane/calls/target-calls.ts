/** The targets of events, for the control plane. */

import type { MasterSecret } from '#common/crypto/master-keys';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { admitsOnly, storedTargetsRelease } from '#membership/map-release';
import type { ObjectService } from '#objects';
import { type TargetCalls, targetCalls } from '#proxy';
import type { ServerContext } from '../../process/context.ts';
import type { ApiParts } from '../../workers/object-api.ts';

interface Parts extends Omit<ApiParts, 'workers'> {
  readonly masterKeys: MasterSecret;
  readonly objects: ObjectService;
}

export function openTargetCalls(
  { folder, membership, masterKeys: secret, objects }: Parts,
  { settings, clock, random, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): TargetCalls {
  const allReadStoredTargets = () => admitsOnly(membership.map, storedTargetsRelease);
  const parts = { objects, secret, clock, random, log, observers, allReadStoredTargets };
  return targetCalls({ ...parts, settings: settings.s3, outgoing: outgoingGateOf(folder) }, opened);
}
