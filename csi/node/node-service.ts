/** The CSI Node service. Its state is the mount table and a folder for each staged volume. */

import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#common';
import { Failure } from '#common/failure';
import { ExportDevice } from '#common/mounts/export-device';
import { growFileSystem } from '#common/mounts/file-system';
import { isId, type VolumeApi } from '#common/volume-client/volume-api';
import { oneAtATime } from '../one-at-a-time.ts';
import {
  type CapacityRange,
  type OfVolume,
  type Pairs,
  required,
  supported,
  type VolumeCapability,
} from '../protocol/requests.ts';
import type { Calls } from '../protocol/serve.ts';
import { clearDefect, findDefect } from './defects.ts';
import { mountAt, mountsOf, pathIn } from './mount-table.ts';
import { isShareMount, mountShare } from './share-target.ts';
import {
  type NodeParts,
  notPublished,
  type Staged,
  stageVolume,
  unstageVolume,
} from './staging.ts';
import { bindTarget, removeTarget } from './targets.ts';

type AtPath = OfVolume & { readonly path: string };

interface NodeStage extends OfVolume {
  readonly publishContext: Pairs;
  readonly stagingTargetPath: string;
  readonly volumeCapability: VolumeCapability | null;
}

type NodePublish = NodeStage & { readonly targetPath: string; readonly readonly: boolean };

const stateRoot = '/run/pileus-csi';
const capabilities = [
  'STAGE_UNSTAGE_VOLUME',
  'GET_VOLUME_STATS',
  'EXPAND_VOLUME',
  'VOLUME_CONDITION',
  'SINGLE_NODE_MULTI_WRITER',
];

export interface NodeService extends Omit<NodeParts, 'api'> {
  /** Logs in with a publication's credential. Undefined if there is none. */
  apiFor(publishContext: Pairs): VolumeApi | undefined;
}

export function nodeService(parts: NodeService, clock: Clock): Calls {
  const deviceOf = (volumeId: string) =>
    new ExportDevice(join(stateRoot, `${volumeId}-${parts.nodeId.slice(-12)}`), clock);
  const alone = oneAtATime((id) => (isId(id) ? deviceOf(id).whyWaiting : undefined));
  const stagedAt = ({ volumeId, path }: AtPath, field: string): Staged => {
    required(volumeId, 'volume_id');
    required(path, field);
    if (!isId(volumeId)) throw notHere({ volumeId, path });
    return { volumeId, device: deviceOf(volumeId), path: pathIn(path, field) };
  };
  const stagingOf = ({ volumeId, stagingTargetPath: path }: NodeStage) =>
    stagedAt({ volumeId, path }, 'staging_target_path');
  return {
    NodeGetCapabilities: () => ({ capabilities: capabilities.map((type) => ({ rpc: { type } })) }),
    NodeGetInfo: () => ({ nodeId: parts.nodeId }),
    NodeStageVolume: (request: NodeStage) => {
      const capability = supported(request.volumeCapability);
      const staged = stagingOf(request);
      if (request.publishContext.share !== undefined) return undefined;
      const api = parts.apiFor(request.publishContext);
      if (api === undefined) throw notPublished(request.volumeId);
      return alone(request.volumeId, () => stageVolume({ ...parts, api }, staged, capability));
    },
    NodeUnstageVolume: (request: AtPath) =>
      alone(request.volumeId, () => unstageVolume(stagedAt(request, 'staging_target_path'))),
    NodePublishVolume: (request: NodePublish) => {
      const target = {
        path: pathIn(request.targetPath, 'target_path'),
        capability: supported(request.volumeCapability),
        isReadOnly: request.readonly,
      };
      const { volumeId, publishContext } = request;
      return alone(volumeId, () =>
        publishContext.share === undefined
          ? bindTarget(stagingOf(request), target)
          : mountShare(publishContext, target),
      );
    },
    NodeUnpublishVolume: ({ volumeId, path }: AtPath) =>
      alone(required(volumeId, 'volume_id'), () => removeTarget(pathIn(path, 'target_path'))),
    NodeGetVolumeStats: (request: AtPath) => {
      const { volumeId, path } = request;
      if (volumeId !== '' && path !== '' && !path.startsWith('/')) throw notHere(request);
      return statisticsOf(stagedAt(request, 'volume_path'));
    },
    NodeExpandVolume: (request: AtPath & { readonly capacityRange: CapacityRange | null }) =>
      alone(request.volumeId, () =>
        expand(stagedAt(request, 'volume_path'), request.capacityRange?.requiredBytes ?? 0),
      ),
  };
}

const notHere = ({ volumeId, path }: AtPath) =>
  new Failure('missing', 'not-found', `Volume ${volumeId} is not mounted on ${path}`);

async function statisticsOf(staged: Staged) {
  const { device, path } = staged;
  if (isShareMount(path)) return { usage: await usageAt(path) };
  const mount = mountAt(path);
  if (mount === undefined || mount.device !== device.path) throw notHere(staged);
  const problem = device.problem ?? findDefect(device);
  const volumeCondition = { abnormal: problem !== undefined, message: problem ?? 'Connected' };
  if (mount.isRaw || device.isDead)
    return { usage: [{ unit: 'BYTES', total: device.sizeBytes }], volumeCondition };
  return { usage: await usageAt(path), volumeCondition };
}

async function usageAt(path: string) {
  const { bsize, blocks, bfree, bavail, files, ffree } = await statfs(path);
  return [
    {
      unit: 'BYTES',
      total: blocks * bsize,
      used: (blocks - bfree) * bsize,
      available: bavail * bsize,
    },
    { unit: 'INODES', total: files, used: files - ffree, available: ffree },
  ];
}

async function expand(staged: Staged, requiredBytes: number) {
  const { device } = staged;
  if (device.path === undefined) throw notHere(staged);
  await device.grow(requiredBytes);
  // The pod's own mount may be read-only.
  const mount = mountsOf(device.path).find((one) => !one.isRaw && !one.isReadOnly);
  if (mount !== undefined) await growFileSystem(device, mount.path).then(() => clearDefect(device));
  return { capacityBytes: device.sizeBytes };
}
