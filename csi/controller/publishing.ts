/**
 * Gives a volume to one node.
 *   1. Deletes the exports of other nodes. The server answers when their clients are fenced.
 *   2. Creates this node's export. The server refuses it while there is any other writer.
 */
import { Failure } from '#common/failure';
import type { VolumeApi } from '#common/volume-client/volume-api';
import { isNodeId } from '../node-id.ts';
import { type OfVolume, required, supported, type VolumeCapability } from '../protocol/requests.ts';

type OnNode = OfVolume & { readonly nodeId: string };

export async function publishVolume(
  api: VolumeApi,
  request: OnNode & { readonly volumeCapability: VolumeCapability | null },
) {
  const { volumeId, nodeId } = request;
  required(nodeId, 'node_id');
  supported(request.volumeCapability);
  await api.getSettled('volume', volumeId);
  if (!isNodeId(nodeId)) {
    const message = `${nodeId} is not the ID of a node of this driver. See: kubectl describe csinode`;
    throw new Failure('missing', 'not-found', message);
  }
  for (const { id, name, status } of await api.exportsOf(volumeId))
    if (isNodeId(name) && (name !== nodeId || status === 'detaching'))
      await api.deleteExport(volumeId, id);
  // Kubernetes stores and logs a publish context, so the node asks the API for the export's key.
  await api.ensureExport(volumeId, { name: nodeId, tls: true });
}

/** Without a node, it applies to all. */
export async function unpublishVolume(api: VolumeApi, { volumeId, nodeId }: OnNode) {
  if ((await api.find('volume', volumeId)) === undefined) return;
  for (const { id, name } of await api.exportsOf(volumeId))
    if (isNodeId(name) && (nodeId === '' || name === nodeId)) await api.deleteExport(volumeId, id);
}
