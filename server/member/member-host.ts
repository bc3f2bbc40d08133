/**
 * The compute host of a member. It runs in the data plane, so its guests and its switch do not
 * depend on the control plane.
 */

import type { NetworkHost } from '#cloud/network/host/members/index';
import { assert, Failure, messageOf } from '#common';
import { installServerPackages, mayInstall } from '#common/system/packages';
import {
  directMigrationCalls,
  GuestShutdowns,
  type Hypervisor,
  hypervisorCalls,
  type MemoryStreams,
} from '#compute-hooks/availability/index';
import type { callTable } from '#core/control/calls/call-table';
import { ControllerSession } from '#hosts/members/controller-session';
import { openLease } from '#hosts/members/member-lease';
import { guestsFolder } from '#membership/folder/data-folder';
import { stateIn } from '#membership/members/liveness/verdict';
import type { MemberRole } from '#membership/members/member-interfaces';
import { readLine } from '#wire/rpc/read-line';
import { isQemuMissing, lacksServerPackages, openHypervisor } from '../host/hypervisor.ts';
import { openNetworkOf } from './member-network.ts';
import type { RoleMember } from './role-member.ts';

export const openMemberHost: MemberRole<RoleMember> = async (member, opened) => {
  const { folder, context, gateway } = member;
  const hypervisor = await openHypervisor(guestsFolder(folder, 0), context);
  opened.defer(() => hypervisor.close());
  let network: NetworkHost | undefined;
  opened.defer(async () => await network?.close());
  // A member that fails at each start must not pass for a member that was stopped.
  const lease = openLease(member, { hypervisor, isStopPlanned: () => session.hasJoined }, opened);
  const shutdowns = new GuestShutdowns(hypervisor, context.clock);
  const calls = {
    ...hypervisorCalls(hypervisor),
    ...directMigrationCalls(hypervisor, memoryStreams(member)),
    ...shutdowns.calls,
  };
  let isInstalling = true;
  void installQemu(member).finally(() => {
    isInstalling = false;
  });
  const session: ControllerSession = new ControllerSession(member, {
    isAvailable: () => lease.isHeld && !isInstalling && !shutdowns.isStopping,
    greeted: async ({ identity }) => {
      assert(identity !== undefined, 'The controller names the host of a member');
      await gateway.admit(identity.name);
      network ??= openNetworkOf(member, identity, () => session.connect('compute-metadata'));
      const answer = { nbdSocketPath: gateway.socketOf(identity.name) };
      return { answer, calls: { ...calls, ...network.calls } };
    },
  });
  opened.defer(() => session.close());
  member.addJoinStep(async () => {
    if (isInstalling) return 'installing QEMU';
    return session.hasJoined ? undefined : 'registering as a compute host';
  });
  member.addCalls<typeof callTable>({
    'stop-guests': async ({ graceMs }) => {
      shutdowns.beginStop(graceMs);
      // The controller must place no further server here.
      session.drop();
      // Paused guests cannot shut down; the command powers them off.
      if (lease.isHeld) await shutdowns.stopGuests(graceMs);
      return {};
    },
  });
  refuseRemovalWithGuests(member, async () => (lease.isHeld ? await hypervisor.list() : []));
};

interface GuestCalls {
  running(): Promise<number>;
}

/** The guests would be evacuated as after a power loss, although they could be migrated. */
function refuseRemovalWithGuests(member: RoleMember, list: Hypervisor['list']): void {
  const { peers } = member;
  peers.offer<GuestCalls>('guests', {
    running: async () => (await list()).filter(({ power }) => power !== 'off').length,
  });
  member.onRemove(async ({ name }) => {
    if (stateIn(peers.verdict(), name) === 'down') return;
    if ((await peers.of<GuestCalls>(name, 'guests').running()) === 0) return;
    const message = `Member ${name} still runs servers. Migrate or stop them first; openstack server list --all-projects --long shows their hosts`;
    throw new Failure('conflict', 'member-has-servers', message);
  });
}

function memoryStreams({ peers }: RoleMember): MemoryStreams {
  const protocol = 'guest-memory';
  return {
    accept: (take) =>
      peers.accept(protocol, (stream) => readLine(stream, (id) => take(stream, id))),
    connect: async (member, serverId) => {
      const stream = await peers.connect(member, protocol);
      stream.write(`${serverId}\n`);
      return stream;
    },
  };
}

/** After a failure the host joins all the same, and reports that it cannot start servers. */
async function installQemu({ context: { settings, log } }: RoleMember): Promise<void> {
  if (!mayInstall() || !lacksServerPackages(settings)) return;
  const installing = installServerPackages((error) => log.warn(messageOf(error))).catch(
    (error: unknown) => log.error(messageOf(error)),
  );
  // Servers that boot by BIOS need not wait for the UEFI firmware.
  if (isQemuMissing(settings)) await installing;
}
