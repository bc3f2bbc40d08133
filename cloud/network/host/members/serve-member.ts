/** A member's network: its switch, the gateway of `public` and its OVN database servers. */
import { join } from 'node:path';
import { Type } from 'typebox';
import { type Clock, messageOf, type Random } from '#common';
import { launchToolsWith, run } from '../commands.ts';
import { OvsDaemon } from '../daemon.ts';
import { readCall } from '../host-shapes.ts';
import { type NetworkHost, type NetworkHostParts, openNetworkHost } from '../serve-host.ts';
import { Supervision } from '../supervision.ts';
import { RaftChange, RaftMember } from './raft-member.ts';
import { ToolShells } from './tool-shells.ts';

export interface MemberNetworkParts extends Omit<NetworkHostParts, 'central' | 'external'> {
  /** `run/net` of the data folder. */
  readonly folder: string;
  readonly random: Random;
  /** Fails if the machine uses the range of this gateway address for something else. */
  checkRange(gateway: string): void;
}

const Ensure = Type.Object({ gateway: Type.Optional(Type.String()) });
const Kick = Type.Object({ database: Type.String(), server: Type.String({ pattern: '^\\w+$' }) });

export function openMemberNetwork(parts: MemberNetworkParts): NetworkHost {
  const { clock, log, observers } = parts;
  const [central, folder] = [join(parts.folder, 'c'), join(parts.folder, 'h')];
  const shells = new ToolShells();
  launchToolsWith((launch) => shells.launch(launch));
  let gateway: string | undefined;
  const host = openNetworkHost({
    ...parts,
    folder,
    central: join(central, 'south.sock'),
    external: () => gateway,
  });
  const raft = new RaftMember({ ...parts, folder: central });
  let last: Promise<unknown> = Promise.resolve();
  const inTurn = <T>(work: () => Promise<T>): Promise<T> => {
    const turn = last.then(work, work);
    last = turn;
    return turn;
  };
  const supervision = new Supervision({
    clock,
    log,
    observers,
    everyMs: 1_000,
    work: 'OVN database supervision',
    onChecked: (started) => {
      if (started.length > 0) log.warn({ started }, 'restarted OVN daemons that had exited');
    },
    failed: (error) => log.error({ err: error }, `failed to start OVN: ${messageOf(error)}`),
  });
  supervision.watch({ ensure: () => inTurn(() => raft.ensure()) });
  return {
    calls: {
      ...host.calls,
      'network-ensure': async (args, call) => {
        const requested = readCall(Ensure, args).gateway;
        if (requested !== undefined) parts.checkRange(requested);
        gateway = requested;
        return await host.calls['network-ensure']?.({}, call);
      },
      'ovn-state': () => inTurn(() => raft.state()),
      'ovn-authority': () => inTurn(() => raft.authority()),
      'ovn-apply': async (args) => {
        const change = readCall(RaftChange, args);
        await parts.prepare();
        await inTurn(() => raft.apply(change));
        if (change.create || change.join) await resetRaftIndex(folder, clock);
      },
      'ovn-kick': (args) => {
        const { database, server } = readCall(Kick, args);
        return inTurn(() => raft.kick(database, server));
      },
    },
    isRunning: host.isRunning,
    close: async () => {
      await supervision.close();
      await host.close();
      if (!host.isRunning()) await inTurn(() => raft.stop());
      shells.close();
    },
  };
}

/** ovn-controller would reject a rebuilt cluster as stale, because its log is shorter. */
async function resetRaftIndex(folder: string, clock: Clock): Promise<void> {
  const { pid } = new OvsDaemon(
    { name: 'controller', program: 'ovn-controller', folder, args: [] },
    clock,
  );
  if (pid === undefined) return;
  const target = join(folder, `ovn-controller.${pid}.ctl`);
  await run('ovs-appctl', ['-t', target, 'sb-cluster-state-reset']);
}
