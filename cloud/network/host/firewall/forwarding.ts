/**
 * The host's forward chains, which belong to others. Docker and ufw set their policy to DROP, and
 * with br_netfilter loaded that policy also applies to frames that only cross a Linux bridge. No
 * other table can overrule a drop, so the exception has to go into those chains.
 */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import { findProgram } from '#common/system/distribution';
import { type RunOptions, run } from '../commands.ts';

export interface Chain {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  readonly hook?: string;
  readonly policy?: string;
}

const comment = 'comment "pileus"';

/** The nftables chains that filter forwarded IP packets, including those made by `iptables`. */
export async function forwardChains(where: RunOptions = {}): Promise<Chain[]> {
  if (findProgram('nft') === undefined) return [];
  const listed = JSON.parse(await run('nft', ['--json', 'list', 'chains'], where)) as {
    nftables: { chain?: Chain }[];
  };
  return listed.nftables
    .flatMap(({ chain }) => chain ?? [])
    .filter(({ hook, family }) => hook === 'forward' && family !== 'bridge');
}

export const filtersBridges = (): boolean =>
  ['iptables', 'ip6tables'].some(
    (tool) =>
      ifThere(() => fs.readFileSync(`/proc/sys/net/bridge/bridge-nf-call-${tool}`, 'utf8')) ===
      '1\n',
  );

const pathOf = ({ family, table, name }: Chain): string[] => [family, table, name];
const within = (bridge: string): string => `iifname "${bridge}" oifname "${bridge}"`;
const through = (device: string): string[] => [`iifname "${device}"`, `oifname "${device}"`];
const rulesOf = (chain: Chain, where: RunOptions) =>
  run('nft', ['--handle', 'list', 'chain', ...pathOf(chain)], where);

/** Exempts frames within these bridges from DROP policies. Returns how many rules were added. */
export const allowBridged = async (bridges: readonly string[]): Promise<number> =>
  bridges.length === 0 || !filtersBridges() ? 0 : await allow(() => bridges.map(within), {});

export const revokeBridged = (bridge: string) => revoke([within(bridge)], {});

/** Exempts the IPv4 packets from and to an interface. Nothing else would confine IPv6. */
export const allowRouted = (device: string, where: RunOptions) =>
  allow(({ family }) => {
    if (family === 'ip6') return [];
    return through(device).map((match) => (family === 'ip' ? match : `meta nfproto ipv4 ${match}`));
  }, where);

export const revokeRouted = (device: string, where: RunOptions) => revoke(through(device), where);

/** The rules go last, so the operator's own rules still apply. */
async function allow(matchesIn: (chain: Chain) => string[], where: RunOptions): Promise<number> {
  let added = 0;
  for (const chain of await forwardChains(where)) {
    if (chain.policy !== 'drop') continue;
    const rules = await rulesOf(chain, where);
    for (const match of new Set(matchesIn(chain))) {
      if (new RegExp(`${match} (xt match \\S+ )?(counter [^"]*)?accept`).test(rules)) continue;
      const rule = `${match} counter accept ${comment}`;
      await run('nft', ['add', 'rule', ...pathOf(chain), rule], where);
      added++;
    }
  }
  return added;
}

async function revoke(matches: readonly string[], where: RunOptions): Promise<void> {
  const own = new RegExp(`(?:${matches.join('|')}) .*${comment} # handle (\\d+)`, 'g');
  for (const chain of await forwardChains(where))
    for (const [, handle = ''] of (await rulesOf(chain, where)).matchAll(own))
      await run('nft', ['delete', 'rule', ...pathOf(chain), 'handle', handle], where);
}
