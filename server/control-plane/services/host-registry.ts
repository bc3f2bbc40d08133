/** The registry of compute hosts and guest disks, which must work while compute is down. */
import { enrolledHostsOf, serverDisksOf } from '#compute-hooks';
import { MemberHosts } from '#hosts/members/member-hosts';
import { hostNames, importHostList, memberIdOf } from '#hosts/registry';
import { newSiteMarkerPath } from '#membership/folder/restore-marker';
import { runOneTimeSteps } from '../../one-time-steps.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'host-registry'> = async (parts) => {
  const { core, data, folder, context, member } = parts;
  const members = enrolledHostsOf(core.state);
  const localHosts = member === undefined ? hostNames(context.settings.compute.hosts) : [];
  for (const name of localHosts) await data.gateway.admit(name);
  const registry = { importHostList: () => importHostList(folder, members, context.clock) };
  await runOneTimeSteps('host-registry', registry, context, parts.opened);
  const memberHosts = member && new MemberHosts(member, members, context);
  if (member !== undefined) await memberHosts?.ensure(member.self.id);
  else {
    const isNewSite = folder.files.existsSync(newSiteMarkerPath(folder));
    // A single machine has members only from a cluster's backup.
    for (const { name, fingerprint } of await members.list())
      await (isNewSite || memberIdOf(fingerprint)
        ? members.remove(name)
        : data.gateway.admit(name));
  }
  return { provides: { members, localHosts, memberHosts, disks: serverDisksOf(core.state) } };
};
