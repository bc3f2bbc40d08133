/** Broken links between members, in `pileus status` and in the metrics. */
import { Gauge, type Metrics } from '#common';
import type { Member, Peers } from '../member.ts';
import { brokenLinksOf, isConnected, type Verdict } from './verdict.ts';

/** One line for each member that is cut off, and one for each other broken link. */
export function linkProblems(
  verdict: Verdict,
  members: readonly Pick<Member, 'name' | 'host'>[],
): string[] {
  const hostsOf = (names: readonly string[]) =>
    members.flatMap(({ name, host }) => (names.includes(name) ? host : [])).join(' and ');
  const remedy = (names: readonly string[]) =>
    `Remedy: check the cables, switches, routes and firewalls between ${hostsOf(names)}, in both directions`;
  const cutOff = members.flatMap(({ name }) => {
    const lost = brokenLinksOf(verdict, name);
    if (lost.length === 0 || isConnected(verdict, name)) return [];
    return `machine ${name} is running, but is cut off from the majority: it has no link to ${lost.join(', ')}. ${remedy([name, ...lost])}`;
  });
  const broken = verdict.brokenLinks
    .filter((link) => link.every((end) => isConnected(verdict, end)))
    .map(
      (link) =>
        `the network link between ${link.join(' and ')} is broken. Both are running and reach a majority, but cannot write to each other's devices. ${remedy(link)}`,
    );
  return [...cutOff, ...broken];
}

export function registerLinkMetric(metrics: Metrics, peers: Peers): void {
  new Gauge({
    name: 'pileus_member_link_broken',
    help: '1 for a running peer with which this member has no direct connection.',
    labelNames: ['node', 'peer'],
    registers: [metrics],
    collect() {
      this.reset();
      const node = peers.self.name;
      for (const peer of brokenLinksOf(peers.verdict(), node)) this.set({ node, peer }, 1);
    },
  });
}
