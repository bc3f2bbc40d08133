/**
 * Drops and delays the IP packets of one simulated machine. ARP passes, as with a bad firewall.
 * Each function replaces what it set before, and the machine loses both kinds of fault when it is
 * powered off.
 */
import { Failure, pollUntil, systemClock } from '#common';
import { hasPrograms, installAdvice } from '#common/system/distribution';
import { ensurePackages, packagesFor } from '#common/system/packages';
import { runTool } from '#common/system/tools';
import type { SimulatedMachine } from './simulated-machine.ts';

type Peers = readonly string[] | 'all';

export interface HeldSource {
  readonly address: string;
  /** Holds only what is sent to the machine's own address. */
  readonly sparesSharedAddress: boolean;
}

/** A token bucket that takes 16 hours to refill after one packet. Not every kernel has netem. */
const holding = 'tbf rate 8bit burst 2000 overhead 60000 limit 64mb';
const releasing = 'tbf rate 10gbit burst 64mb limit 64mb';
/** HTB looks at its queues with each new packet, and otherwise every 5 s. */
const drainMsMax = 10_000;

export function ensurePacketTools(): void {
  if (!hasPrograms('packetFaults')) ensurePackages(packagesFor.packetFaults, 'network faults');
  if (hasPrograms('packetFaults')) return;
  const message = `The program nft or tc is missing; ${installAdvice('packetFaults')}`;
  throw new Failure('missing', 'packages-missing', message);
}

export async function dropPackets(
  machine: SimulatedMachine,
  { from = [], to = [] }: { readonly from?: Peers; readonly to?: Peers },
): Promise<void> {
  const rule = (cable: string, field: string, peers: Peers) => {
    if (peers === 'all') return `${cable} eth0 drop;`;
    return peers.length === 0 ? '' : `${cable} eth0 ip ${field} { ${peers.join(', ')} } drop;`;
  };
  const input = `add table inet cut
    delete table inet cut
    table inet cut {
      chain in { type filter hook prerouting priority -400; ${rule('iifname', 'saddr', from)} }
      chain out { type filter hook postrouting priority 400; ${rule('oifname', 'daddr', to)} }
    }`;
  await runTool(['nsenter', ...machine.enter, 'nft', '-f', '-'], { input });
}

/**
 * Queues the packets from these sources at the bridge's end of the machine's cable. Packets of any
 * other source that were queued before are delivered now, in order.
 */
export async function holdPackets(
  machine: SimulatedMachine,
  sources: readonly HeldSource[],
): Promise<void> {
  const cable = `dev ${machine.cable}`;
  const before = await queuesOf(machine);
  // A source's last octet numbers its class and its filter; the queue's handle is 1000 more.
  const wanted = new Map(sources.map((one) => [Number(one.address.split('.')[3]), one]));
  const queue = (id: number) => `${cable} parent 1:${id} handle ${1000 + id}:`;
  const released = [...before.held.keys()].filter((id) => !wanted.has(id));
  const added = [...wanted].filter(([id]) => !before.held.has(id));
  await tc([
    ...(before.hasRoot || added.length === 0 ? [] : [`qdisc add ${cable} root handle 1: htb`]),
    ...added.flatMap(([id, { address, sparesSharedAddress }]) => {
      const only = sparesSharedAddress ? `match ip dst ${machine.address}` : '';
      const match = `match ip src ${address} ${only}`;
      return [
        `class add ${cable} parent 1: classid 1:${id} htb rate 10gbit quantum 65536`,
        `qdisc add ${queue(id)} ${holding}`,
        `filter add ${cable} parent 1: protocol ip prio ${id} u32 ${match} flowid 1:${id}`,
      ];
    }),
    ...released.map((id) => `qdisc change ${queue(id)} ${releasing}`),
  ]);
  if (released.length === 0) return;
  await pollUntil({ clock: systemClock, everyMs: 50, limitMs: drainMsMax }, async () => {
    const { held } = await queuesOf(machine);
    return released.every((id) => held.get(id) === 0);
  });
  await tc(
    released.flatMap((id) => [
      `filter del ${cable} parent 1: prio ${id}`,
      `class del ${cable} classid 1:${id}`,
    ]),
  );
}

/** `held` has the number of queued packets by source. */
async function queuesOf({ cable }: SimulatedMachine) {
  const printed = await runTool(['tc', '-s', '-json', 'qdisc', 'show', 'dev', cable]);
  const all: { kind: string; handle: string; qlen: number }[] = JSON.parse(printed);
  const buckets = all.filter(({ kind }) => kind === 'tbf');
  return {
    hasRoot: all.some(({ kind }) => kind === 'htb'),
    held: new Map(buckets.map(({ handle, qlen }) => [Number.parseInt(handle, 10) - 1000, qlen])),
  };
}

async function tc(commands: readonly string[]): Promise<void> {
  if (commands.length > 0)
    await runTool(['tc', '-batch', '-'], { input: `${commands.join('\n')}\n` });
}
