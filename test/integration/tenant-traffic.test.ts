/**
 * One project makes random changes on networks that it shares. By OVN's own packet trace, the
 * others' traffic goes where it went before, and nothing that they deny reaches them.
 */
// @needs networks

import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { seedsOf } from '#common/testing/cases';
import type { Port } from '../../cloud/network/model/documents.ts';
import { Intruder } from './tenant-traffic/intruder.ts';
import { addressOf, Site } from './tenant-traffic/site.ts';
import { Tenant } from './tenant-traffic/tenant.ts';
import type { Delivery, Tracer } from './tenant-traffic/tracer.ts';
import { type Connection, settleVictims, type Victims } from './tenant-traffic/victims.ts';

const movesPerRound = 10;
const packetsPerRound = 600;
const firstSeed = Number(process.env.PILEUS_TEST_SEED ?? 1);
const seeds = seedsOf({ usual: 1, all: 12 }).map((seed) => seed + firstSeed - 1);
const quotas = ['network', 'subnet', 'port', 'router', 'floatingip', 'firewall_policy'];

test.each(seeds)('no project changes or enters the traffic of another (seed %i)', async (seed) => {
  const site = await Site.open();
  try {
    const bob = new Tenant(site, 'bbbb');
    const victims = await settleVictims(site, bob);
    const quota = Object.fromEntries(quotas.map((name) => [name, -1]));
    await site.call(victims.operator.token, 'PUT', 'quotas/bbbb', { quota });
    await site.connect();
    const before = await site.traced(async (tracer) => {
      for (const connection of victims.connections)
        expect
          .soft(portsOf(await follow(tracer, connection)), connection.title)
          .toEqual(connection.to === undefined ? [] : [connection.to]);
      return await observe(site, tracer, victims);
    });
    const intruder = new Intruder(bob, victims, seededRandom(seed));
    await intruder.settle();
    let admitted = 0;
    for (const moves = intruder.shuffledMoves(); moves.length > 0;) {
      for (const move of moves.splice(0, movesPerRound)) await intruder.play(move);
      const story = `after these moves:\n${intruder.history.join('\n')}\n`;
      await site.traced(async (tracer) => {
        expect.soft(await observe(site, tracer, victims), story).toEqual(before);
        const entered: string[] = [];
        for (const packet of intruder.packets(await site.ports(), packetsPerRound))
          for (const id of portsOf(await tracer.trace(packet))) {
            const port = victims.closed.find((one) => one.id === id);
            if (port !== undefined) entered.push(`${addressOf(port)} got ${packet.fields}`);
            else admitted++;
          }
        expect.soft(entered, story).toEqual([]);
      });
    }
    expect(admitted, 'his other packets do arrive').toBeGreaterThan(0);
    expect(site.world.networks.status().drift?.setAside).toEqual([]);
  } finally {
    await site.close();
  }
});

const portsOf = (deliveries: readonly Delivery[]): string[] =>
  deliveries.filter(({ isArp }) => !isArp).map(({ portId }) => portId);

function follow(tracer: Tracer, connection: Connection): Promise<Delivery[]> {
  const { from, nextMac, source, destination } = connection;
  const fields = `eth.src == ${from.mac_address} && eth.dst == ${nextMac} && ip4.src == ${source} && ip4.dst == ${destination} && ip.ttl == 8 && tcp.src == 40000 && tcp.dst == 80`;
  return tracer.trace({ networkId: from.network_id, portId: from.id, fields });
}

/** Where the victims' connections go, and who answers their servers' questions. */
async function observe(site: Site, tracer: Tracer, victims: Victims): Promise<object> {
  const seen: Record<string, unknown> = { advertisers: site.advertisers() };
  for (const connection of victims.connections)
    seen[connection.title] = await follow(tracer, connection);
  for (const port of victims.closed) {
    const questions = questionsOf(port, victims);
    for (const [title, fields] of Object.entries(questions)) {
      const packet = { networkId: port.network_id, portId: port.id, fields };
      // Every port of the network hears a broadcast.
      const answers = (await tracer.trace(packet)).filter(({ portId }) => portId === port.id);
      seen[`${addressOf(port)} asks ${title}`] = answers.map(({ changes }) => changes);
    }
    for (const name of ['desk', 'www.example.com'])
      seen[`${addressOf(port)} resolves ${name}`] = site.resolve(port, name);
  }
  return seen;
}

function questionsOf(
  port: Port,
  { subnets, closed, routerPorts }: Victims,
): Record<string, string> {
  const { mac_address: mac, network_id } = port;
  const broadcast = `eth.src == ${mac} && eth.dst == ff:ff:ff:ff:ff:ff`;
  const gateways = Object.values(subnets).filter((one) => one.network_id === network_id);
  const neighbors = [...closed, ...routerPorts].filter((one) => one.network_id === network_id);
  const addresses = [
    ...gateways.map((one) => one.gateway_ip),
    ...neighbors.map((one) => addressOf(one)),
  ];
  const questions: Record<string, string> = {
    DHCP: `${broadcast} && ip4.src == 0.0.0.0 && ip4.dst == 255.255.255.255 && ip.ttl == 1 && udp.src == 68 && udp.dst == 67`,
  };
  for (const address of addresses.filter((one) => one.includes('.')))
    questions[`ARP for ${address}`] =
      `${broadcast} && arp.op == 1 && arp.sha == ${mac} && arp.spa == ${addressOf(port)} && arp.tpa == ${address}`;
  // `ovn-trace` 23.03 aborts on a solicitation for a router, so these ask only for servers.
  for (const target of closed.map((one) => addressOf(one, 6)))
    if (target !== '' && addressOf(port, 6) !== '')
      questions[`ND for ${target}`] =
        `eth.src == ${mac} && eth.dst == 33:33:ff:00:00:01 && ip6.src == ${addressOf(port, 6)} && ip6.dst == ${target} && ip.ttl == 255 && icmp6.type == 135 && icmp6.code == 0 && nd.target == ${target} && nd.sll == ${mac}`;
  return questions;
}
