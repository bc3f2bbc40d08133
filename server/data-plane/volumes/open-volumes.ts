/** The block gateway, with its keys and its holds on the blobs of objects. */

import { isFailure } from '#common';
import { StoredKeys, type StoredKeysParts } from '#core/secret/stored-keys';
import type { KeySources } from '#membership/folder/volume-keys';
import type { Gateway } from '../../interfaces/gateway.ts';
import type { ControlPlane } from '../../interfaces/plane-interfaces.ts';
import { runOneTimeSteps } from '../../one-time-steps.ts';
import type { ServerContext } from '../../process/context.ts';
import type { Objects } from '../objects.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { Storage } from '../storage.ts';
import { blobHolds, markInternalContainers } from './blob-holds.ts';
import { gatewayClusterTraits } from './cluster-traits.ts';
import { startVolumeExpiry } from './expiry-jobs.ts';
import { exportAccess } from './export-access.ts';
import { openGateway } from './gateway.ts';
import { restoringCheck } from './restoring.ts';
import { volumeWorkers } from './volume-workers.ts';

export async function openVolumes(
  parts: DataPlaneParts & Storage & Objects,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Gateway> {
  const { folder, membership, control, cluster, workers, replicator } = parts;
  const store = { tables: cluster.tables, secret: parts.masterKeys, random: context.random };
  const gatewayParts = {
    folder,
    cluster,
    certificates: parts.certificates,
    keySources: keySourcesOf(store, control),
    holds: blobHolds(parts.objects, control.serviceProject),
    traits: gatewayClusterTraits(membership),
    isRestoring: restoringCheck(parts, context.random),
    isDiskAt: control.isDiskAt,
    projects: exportAccess(parts, context, opened),
    workers: volumeWorkers(context),
  };
  const gateway = await openGateway(gatewayParts, context, opened);
  membership.followedBy([cluster, workers, replicator]);
  startVolumeExpiry(gateway.volumes, parts, context, opened);
  const service = { objects: parts.objects, serviceProject: control.serviceProject };
  const steps = { markInternalContainers: () => markInternalContainers(service) };
  await runOneTimeSteps('gateway', steps, context, opened);
  return gateway;
}

/** While the key manager is unavailable, an encrypted volume opens with its key's stored copy. */
function keySourcesOf(store: StoredKeysParts, control: ControlPlane): KeySources {
  const stored = new StoredKeys('volume-key', store);
  const find = async (keyId: string) => {
    try {
      return await control.findVolumeKey(keyId);
    } catch (error) {
      const copy = isFailure(error, 'busy') ? await stored.find(keyId) : undefined;
      if (copy === undefined) throw error;
      return copy.key;
    }
  };
  return { secrets: { find }, copies: new StoredKeys('operator-key', store) };
}
