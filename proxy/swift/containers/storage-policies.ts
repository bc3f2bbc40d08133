/** The storage policies available to new containers. */

import { parseCodingPolicies } from '#objects';
import type { SwiftSettings } from '../settings.ts';
import { splitList } from '../text.ts';

export interface StoragePolicy {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly deprecated: boolean;
}

export interface StoragePolicies {
  readonly all: readonly StoragePolicy[];
  readonly byDefault: StoragePolicy;
  /** By name or alias, in any case. */
  find(name: string): StoragePolicy | undefined;
}

/**
 * Parses `gold silver=argent old=deprecated`. The first policy that is not deprecated is the
 * default. Erasure-coded policies (`erasure`) need not be listed.
 */
export function parsePolicies(
  settings: Pick<SwiftSettings, 'policies'>,
  erasure = '',
  /** Multi-region policies, which can change at run time. */
  regionalNames: () => readonly string[] = () => [],
): StoragePolicies {
  const named = splitList(settings.policies).map((word): StoragePolicy => {
    const [name = '', ...rest] = word.split('=');
    const deprecated = rest.includes('deprecated');
    return { name, aliases: rest.filter((alias) => alias !== 'deprecated'), deprecated };
  });
  const all = [
    ...named,
    ...parseCodingPolicies(erasure)
      .filter(({ name }) => !named.some((policy) => policy.name === name))
      .map(({ name }) => ({ name, aliases: [], deprecated: false })),
  ];
  const byName = new Map<string, StoragePolicy>();
  for (const policy of all)
    for (const name of [policy.name, ...policy.aliases]) byName.set(name.toLowerCase(), policy);
  const [first = { name: 'default', aliases: [], deprecated: false }] = all;
  const regional = () =>
    regionalNames()
      .filter((name) => !byName.has(name))
      .map((name) => ({ name, aliases: [], deprecated: false }));
  return {
    get all() {
      return [...all, ...regional()];
    },
    byDefault: all.find(({ deprecated }) => !deprecated) ?? first,
    find: (name) =>
      byName.get(name.toLowerCase()) ??
      regional().find((policy) => policy.name === name.toLowerCase()),
  };
}
