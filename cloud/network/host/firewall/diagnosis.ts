/** Finds firewall settings that block guests and are the operator's to change. Needs root. */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import { findProgram } from '#common/system/distribution';
import { listBridgeVeths } from '../bridge-veths.ts';
import { run } from '../commands.ts';
import { type Chain, filtersBridges, forwardChains } from './forwarding.ts';

export interface FirewallProblem {
  readonly cause: string;
  readonly remedy: string;
  /** It matters only on the host that has the external network. */
  readonly gatewayOnly: boolean;
}

const blocked = 'so servers and floating IPs have no connection beyond this host';

export async function firewallProblems(): Promise<FirewallProblem[]> {
  const problems = await legacyProblems();
  for (const chain of await forwardChains()) {
    const { family, table, name, policy } = chain;
    const isFirewalld = table === 'firewalld' && name === 'filter_FORWARD';
    if (family === 'ip6' || (policy !== 'drop' && !isFirewalld)) continue;
    const rules = await run('nft', ['list', 'table', family, table]);
    // Any rule for the external interface is the operator's decision, whether it accepts or drops.
    if (rules.includes('"px-')) continue;
    const action = isFirewalld
      ? 'firewalld rejects forwarded packets'
      : `The firewall's FORWARD policy is DROP (chain ${name} of table ${family} ${table})`;
    problems.push({
      cause: `${action}, ${blocked}`,
      remedy: remedyFor(chain),
      gatewayOnly: !(isFirewalld && filtersBridges()),
    });
  }
  return problems;
}

const acceptExternal = (iptables: string): string =>
  ['-i', '-o'].map((side) => `${iptables} -A FORWARD ${side} px-+ -j ACCEPT`).join(' && ');

function remedyFor({ family, table, name }: Chain): string {
  if (table === 'firewalld')
    return 'firewall-cmd --permanent --zone=trusted --add-interface=px-+ --add-interface=pb-+ && firewall-cmd --reload';
  if (`${family} ${table} ${name}` === 'ip filter FORWARD' && findProgram('iptables') !== undefined)
    return acceptExternal('iptables');
  return ['iifname', 'oifname']
    .map((side) => `nft 'add rule ${family} ${table} ${name} ${side} "px-*" accept'`)
    .join(' && ');
}

/** nftables can neither see nor change the rules of iptables-legacy. */
async function legacyProblems(): Promise<FirewallProblem[]> {
  const program = 'iptables-legacy';
  const tables = ifThere(() => fs.readFileSync('/proc/net/ip_tables_names', 'utf8')) ?? '';
  if (!tables.includes('filter') || findProgram(program) === undefined) return [];
  const rules = await run(program, ['--wait', '-S']);
  if (!rules.includes('-P FORWARD DROP')) return [];
  const policy = `The FORWARD policy of ${program} is DROP`;
  const bridges = new Set(listBridgeVeths().flatMap(({ bridge }) => bridge ?? []));
  const problems = (filtersBridges() ? [...bridges] : [])
    .filter((bridge) => !rules.includes(`-i ${bridge} `))
    .map((bridge) => ({
      cause: `${policy} and br_netfilter is loaded, so no traffic crosses the bridge ${bridge}`,
      remedy: `${program} -A FORWARD -i ${bridge} -o ${bridge} -j ACCEPT`,
      gatewayOnly: false,
    }));
  if (!rules.includes(' px-'))
    problems.push({
      cause: `${policy}, ${blocked}`,
      remedy: acceptExternal(program),
      gatewayOnly: true,
    });
  return problems;
}
