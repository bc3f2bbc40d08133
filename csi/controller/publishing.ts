/**
 * Gives a volume to one node.
 *   1. Deletes the exports and credentials of other nodes. The server answers when they are fenced.
 *   2. Creates this node's export, and takes the volume with that export, unless another client has
 *      the volume.
 *   3. Saves what an interrupted formatting may have left, since the node will discard that.
 *   4. Creates the node's credential, which can take this volume with this export, and no more.
 */

import { Failure, isFailure } from '#common/failure';
import {
  type Credential,
  createCredential,
  deleteCredential,
  findCredential,
} from '#common/volume-client/application-credentials';
import {
  operationFailed,
  type VolumeApi,
  type VolumeExport,
} from '#common/volume-client/volume-api';
import { isNodeId, nodeLabelOf } from '../node-id.ts';
import {
  badRequest,
  isShared,
  notShared,
  type OfVolume,
  required,
  supported,
  type VolumeCapability,
} from '../protocol/requests.ts';
import { formattingKey, formattingSnapshotName, usedKey } from '../volume-marks.ts';
import { publishShare } from './shares.ts';

type OnNode = OfVolume & { readonly nodeId: string };

export async function publishVolume(
  api: VolumeApi,
  request: OnNode & { readonly volumeCapability: VolumeCapability | null },
) {
  const { volumeId, nodeId } = request;
  required(nodeId, 'node_id');
  const capability = supported(request.volumeCapability);
  await api.getSettled('volume', volumeId);
  if (!isNodeId(nodeId)) {
    const message = `${nodeId} is not the ID of a node of this driver. See: kubectl describe csinode`;
    throw new Failure('missing', 'not-found', message);
  }
  const shared = await publishShare(api, volumeId);
  if (shared !== undefined) return shared;
  if (isShared(capability)) throw badRequest(notShared);
  let own: VolumeExport | undefined;
  for (const one of await api.exportsOf(volumeId))
    if (one.name === nodeId && one.status === 'attached') own = one;
    else if (isNodeId(one.name)) await withdraw(api, { volumeId, nodeId: one.name });
  // A repetition does not take the volume again, which would cut off the node's mount.
  own ??= await reserve(api, request);
  await saveUnfinished(api, volumeId, own.id);
  return { publishContext: await issueCredential(api, request) };
}

/** Without a node, the call applies to all nodes. */
export async function unpublishVolume(api: VolumeApi, { volumeId, nodeId }: OnNode) {
  if ((await api.find('volume', volumeId)) === undefined) return;
  const names = nodeId === '' ? (await api.exportsOf(volumeId)).map(({ name }) => name) : [nodeId];
  for (const name of names.filter(isNodeId)) await withdraw(api, { volumeId, nodeId: name });
}

/** A node's credentials for a volume are numbered from 1. Also returns the next name. */
async function credentialsOf(api: VolumeApi, { volumeId, nodeId }: OnNode) {
  const issued: Credential[] = [];
  for (;;) {
    const nextName = `csi-${volumeId}-${nodeId}-${issued.length + 1}`;
    const found = await findCredential(await api.session(), nextName);
    if (found === undefined) return { issued, nextName };
    issued.push(found);
  }
}

/** In this order, a repetition finds what is left. */
async function withdraw(api: VolumeApi, published: OnNode): Promise<void> {
  for (const credential of (await credentialsOf(api, published)).issued.toReversed())
    await deleteCredential(await api.session(), credential);
  await api.deleteExport(published.volumeId, published.nodeId);
}

async function reserve(api: VolumeApi, { volumeId, nodeId }: OnNode): Promise<VolumeExport> {
  const created = await api.ensureExport(volumeId, { name: nodeId, tls: true });
  try {
    await api.take(volumeId, nodeId, { host: nodeLabelOf(nodeId) });
  } catch (error) {
    if (isFailure(error, 'conflict')) await api.deleteExport(volumeId, created.id);
    throw error;
  }
  return created;
}

/**
 * An unfinished formatting cannot be distinguished from raw data that another client has written
 * since.
 */
async function saveUnfinished(api: VolumeApi, volume_id: string, exportId: string): Promise<void> {
  const { metadata: marks } = await api.getSettled('volume', volume_id);
  if (marks[usedKey] !== undefined || (marks[formattingKey] ?? exportId) === exportId) return;
  const take = async (): Promise<string> => {
    const metadata = { [formattingKey]: exportId };
    const snapshot = { name: formattingSnapshotName, volume_id, force: true, metadata };
    return Object(await api.send('POST', 'snapshots', { snapshot })).snapshot.id;
  };
  const all = await api.list('snapshot', { volume_id });
  const id = all.find(({ metadata }) => metadata[formattingKey] === exportId)?.id ?? (await take());
  const { status } = await api.getSettled('snapshot', id);
  if (status === 'available') return;
  await api.delete('snapshot', id);
  throw operationFailed(`The snapshot ${id} before formatting could not be taken`);
}

/**
 * A secret cannot be read again, so a repetition adds a credential. The node may have either
 * credential.
 */
async function issueCredential(api: VolumeApi, { volumeId, nodeId }: OnNode) {
  const session = await api.session();
  const { nextName: name } = await credentialsOf(api, { volumeId, nodeId });
  const volume = `volumes/${volumeId}`;
  const credential = await createCredential(session, {
    name,
    description: `Lets the Kubernetes node ${nodeLabelOf(nodeId)} mount volume ${volumeId}`,
    requests: [
      ['GET', volume],
      ['POST', `${volume}/metadata`],
      ['GET', `${volume}/exports/${nodeId}`],
      ['POST', `${volume}/exports/${nodeId}/take`],
    ],
  });
  const { identityUrl, region = '' } = session.credentials;
  return { identityUrl, region, ...credential };
}
