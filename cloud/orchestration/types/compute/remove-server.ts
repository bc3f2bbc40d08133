/** Deleting a server, with the ports that were created for it. */
import { at, isList, isMap, textOf } from '../../template/value.ts';
import { retirementQuery } from '../entity.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { compute, isDeleted, serverOf } from './find-server.ts';
import { removeOwnPorts } from './server-networks.ts';

export async function removeServer(thing: Resource): Promise<Progress> {
  const { physicalId: id, progress } = thing;
  let server = await serverOf(thing);
  // A deletion that has failed leaves no task, and is asked for again.
  const isIdle = server !== undefined && at(server, 'OS-EXT-STS:task_state') === null;
  if (id !== undefined && (progress.asked === undefined || (isIdle && !isDeleted(server)))) {
    if (thing.removal !== 'requested') await spareVolumes(thing, id);
    const path = `/servers/${id}${retirementQuery(thing)}`;
    await thing.ask({ ...compute, method: 'DELETE', path });
    server = await serverOf(thing);
  }
  // One that its owner had soft-deleted is still giving up its ports.
  if (!isDeleted(server) || (server?.['OS-EXT-STS:task_state'] ?? null) !== null)
    return waiting({ progress: { asked: true } });
  // Also if compute refused the server: its ports are created first.
  await removeOwnPorts(thing);
  return done();
}

/** A volume that existed before the server is deleted with it (`delete_on_termination`) only when the user deletes the stack. */
export async function spareVolumes(
  thing: Resource,
  serverId: string,
  properties = thing.properties,
): Promise<void> {
  const { block_device_mapping: older, block_device_mapping_v2: newer } = properties;
  const disks = [older, newer].flatMap((all) => (isList(all) ? all.filter(isMap) : []));
  if (!disks.some((disk) => disk.volume_id !== undefined && disk.delete_on_termination === true))
    return;
  const place = { ...compute, version: '2.85', path: `/servers/${serverId}/os-volume_attachments` };
  const attached = (await thing.ask({ ...place, method: 'GET' }))?.volumeAttachments;
  for (const { volumeId = '' } of isList(attached) ? attached.filter(isMap) : [])
    if (disks.some((disk) => disk.volume_id === volumeId))
      await thing.ask({
        ...place,
        method: 'PUT',
        path: `${place.path}/${textOf(volumeId)}`,
        body: { volumeAttachment: { volumeId, delete_on_termination: false } },
      });
}
