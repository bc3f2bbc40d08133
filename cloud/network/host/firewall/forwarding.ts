/**
 * The host's forward chains, which belong to others. Docker and ufw set their policy to DROP, and
 * with br_netfilter loaded that policy also applies to frames that only cross a Linux bridge. No
 * other table can overrule a drop, so the exception has to go into those chains.
 */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import { findProgram } from '#common/system/distribution';
import { run } from '../commands.ts';

export interface Chain {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  readonly hook?: string;
  readonly policy?: string;
}

const comment = 'comment "pileus"';

/** The nftables chains that filter forwarded IP packets, including those made by `iptables`. */
export async function forwardChains(): Promise<Chain[]> {
  if (findProgram('nft') === undefined) return [];
  const listed = JSON.parse(await run('nft', ['--json', 'list', 'chains'])) as {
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
const rulesOf = (chain: Chain) => run('nft', ['--handle', 'list', 'chain', ...pathOf(chain)]);

/**
 * Exempts frames within these bridges from DROP policies. The rules go last, so the operator's own
 * rules still apply. Returns how many were added.
 */
export async function allowBridged(bridges: readonly string[]): Promise<number> {
  if (bridges.length === 0 || !filtersBridges()) return 0;
  let added = 0;
  for (const chain of await forwardChains()) {
    if (chain.policy !== 'drop') continue;
    const rules = await rulesOf(chain);
    for (const match of new Set(bridges.map(within))) {
      if (new RegExp(`${match} (xt match \\S+ )?(counter [^"]*)?accept`).test(rules)) continue;
      await run('nft', ['add', 'rule', ...pathOf(chain), `${match} counter accept ${comment}`]);
      added++;
    }
  }
  return added;
}

export async function revokeBridged(bridge: string): Promise<void> {
  for (const chain of await forwardChains()) {
    const own = new RegExp(`${within(bridge)} .*${comment} # handle (\\d+)`, 'g');
    for (const [, handle = ''] of (await rulesOf(chain)).matchAll(own))
      await run('nft', ['delete', 'rule', ...pathOf(chain), 'handle', handle]);
  }
}
