/** Deletes a server and the ports that were created for it. */
import { at, mapsIn, textOf } from '../../template/value.ts';
import { retirementQuery } from '../entity.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { compute, isDeleted, serverOf } from './find-server.ts';
import { removeOwnPorts } from './server-networks.ts';

export async function removeServer(resource: Resource): Promise<Progress> {
  const { physicalId: id, progress } = resource;
  let server = await serverOf(resource);
  // A failed deletion leaves no task state, and is requested again.
  const isIdle = server !== undefined && at(server, 'OS-EXT-STS:task_state') === null;
  if (id !== undefined && (progress.asked === undefined || (isIdle && !isDeleted(server)))) {
    if (resource.removal !== 'requested') await preserveVolumes(resource, id);
    const path = `/servers/${id}${retirementQuery(resource)}`;
    await resource.delete('compute', path);
    server = await serverOf(resource);
  }
  // A server that its owner had soft-deleted is still releasing its ports.
  if (!isDeleted(server) || (server?.['OS-EXT-STS:task_state'] ?? null) !== null)
    return waiting({ progress: { asked: true } });
  // Needed even if compute refused the server, because its ports are created first.
  await removeOwnPorts(resource);
  return done();
}

/** For existing volumes, `delete_on_termination` applies only when the user deletes the stack. */
export async function preserveVolumes(
  resource: Resource,
  serverId: string,
  properties = resource.properties,
): Promise<void> {
  const { block_device_mapping: older, block_device_mapping_v2: newer } = properties;
  const disks = [older, newer].flatMap(mapsIn);
  if (!disks.some((disk) => disk.volume_id !== undefined && disk.delete_on_termination === true))
    return;
  const endpoint = {
    ...compute,
    version: '2.85',
    path: `/servers/${serverId}/os-volume_attachments`,
  };
  const attached = (await resource.request({ ...endpoint, method: 'GET' }))?.volumeAttachments;
  for (const { volumeId = '' } of mapsIn(attached))
    if (disks.some((disk) => disk.volume_id === volumeId))
      await resource.request({
        ...endpoint,
        method: 'PUT',
        path: `${endpoint.path}/${textOf(volumeId)}`,
        body: { volumeAttachment: { volumeId, delete_on_termination: false } },
      });
}
