/** Deletes a server, and what was created for it and has found no other use. */
import { Failure, messageOf } from '#common/failure';
import { readVolume, untilDeleted, volumesOf } from './lookups.ts';
import { neutron } from './networking.ts';
import { createdFor, floatingIp, type Server, securityGroup } from './resources.ts';
import { unless } from './session.ts';
import type { Task } from './task.ts';

/** `kept` describes what remains. */
export async function deleteServer(task: Task, server: Server, withVolume: boolean) {
  const { api } = task;
  const isOwn = (one: { description: string | null }) => one.description === createdFor(server.id);
  const volumes = await volumesOf(api, server);
  await api.remove(`compute/servers/${server.id}`);
  if ((await untilDeleted(task, server.id)) === 'restorable')
    return { restorable: true, kept: ['its address, security group and volumes'] };
  const kept: string[] = [];
  const query = `project_id=${api.project.id}`;
  const addresses = await api.list(`${neutron}/floatingips?${query}`, 'floatingips', floatingIp);
  for (const { id, port_id } of addresses.filter(isOwn))
    if (port_id === null) await api.remove(`${neutron}/floatingips/${id}`);
    else kept.push(`floating IP ${id}, which is in use`);
  const path = `${neutron}/security-groups`;
  const groups = await api.list(`${path}?${query}`, 'security_groups', securityGroup);
  for (const { id, name } of groups.filter(isOwn)) {
    const removal = api.remove(`${path}/${id}`).then(() => true);
    if (!(await unless('conflict', removal))) kept.push(`security group ${name}, which is in use`);
  }
  for (const volume of volumes.filter((one) => !one.delete_on_termination)) {
    const title = `volume ${volume.name} (${volume.id})`;
    if (!withVolume || !isOwn(volume)) kept.push(title);
    else
      await deleteVolume(task, volume.id).catch((cause: unknown) => {
        const message = `Deleted server ${server.name}, but not its ${title}: ${messageOf(cause)}`;
        throw new Failure('conflict', 'volume-kept', message, { cause });
      });
  }
  return { restorable: false, kept };
}

export async function deleteVolume(task: Task, id: string): Promise<void> {
  const settled = () =>
    task.until('the deletion of the volume', async () => {
      const { status = 'deleted' } = (await unless('missing', readVolume(task.api, id))) ?? {};
      return !['creating', 'detaching', 'deleting'].includes(status) && status;
    });
  await settled();
  await task.api.remove(`volumev3/volumes/${id}`);
  const status = await settled();
  if (status !== 'deleted') throw new Failure('conflict', 'volume-kept', `its status is ${status}`);
}
