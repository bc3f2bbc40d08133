/** The known compute hosts and the disks of their guests. It is separate from compute, so that guests keep their disks while compute is not running. */
import { membersOf, serverDisksOf } from '#compute-hooks';
import { hostNames, takeOverList } from '../hosts/registry.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'host-registry'> = async ({ controller, data, folder, context }) => {
  const members = membersOf(controller.state);
  for (const name of hostNames(context.settings.compute.hosts)) await data.gateway.admit(name);
  await takeOverList(folder, members);
  for (const { name } of await members.list()) await data.gateway.admit(name);
  return { provides: { members, disks: serverDisksOf(controller.state) } };
};
