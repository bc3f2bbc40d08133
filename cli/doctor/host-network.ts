/**
 * Conditions of the host that the networks of servers need. A storage-only cloud needs none of
 * them.
 */

import { firewallProblems, type NetworkSettings } from '#cloud/network';
import { findNetworkObstacle } from '#cloud/network/machine/requirements';
import { guestResolvers } from '#cloud/network/machine/resolvers';
import { isFailure } from '#common';
import { sandboxProblem } from '#common/confinement/bubblewrap';
import type { Finding } from './finding.ts';

export const gatewayFindings = async (settings: NetworkSettings): Promise<Finding[]> => [
  ...resolverFindings(settings),
  ...(await firewallFindings('gateway')),
  ...(await sandboxFindings()),
];

export const computeFindings = async (): Promise<Finding[]> => [
  ...(await firewallFindings('compute')),
  ...(await sandboxFindings()),
];

async function firewallFindings(role: 'gateway' | 'compute'): Promise<Finding[]> {
  if (findNetworkObstacle() !== undefined) return [];
  try {
    return (await firewallProblems())
      .filter(({ gatewayOnly }) => role === 'gateway' || !gatewayOnly)
      .map(({ cause, remedy }) => ({ what: cause, do: remedy }));
  } catch (error) {
    if (!isFailure(error)) throw error;
    return [
      { what: `The firewall could not be checked: ${error.sentence}`, do: 'nft list ruleset' },
    ];
  }
}

function resolverFindings({ outsideAccess, dnsServers }: NetworkSettings): Finding[] {
  if (!outsideAccess || guestResolvers(dnsServers).length > 0) return [];
  return [
    {
      what: 'Servers get no name server, because they can reach none of the resolvers of this host',
      do: 'pileus settings set network.dnsServers ADDRESS',
    },
  ];
}

async function sandboxFindings(): Promise<Finding[]> {
  const problem = findNetworkObstacle() === undefined ? await sandboxProblem() : undefined;
  if (problem === undefined) return [];
  return [
    {
      what: `bubblewrap cannot start a sandbox, which load balancers, VPNs and container images need: ${problem}`,
      do: "find the denial of AppArmor or SELinux: journalctl --boot --grep 'DENIED|avc: +denied'",
    },
  ];
}
