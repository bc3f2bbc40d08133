/** The storage policies available to new containers. */

import type { SwiftSettings } from '../settings.ts';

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
 * The first policy that is not deprecated is the default. Erasure-coded policies (`erasure`) need
 * not be listed.
 */
export function storagePolicies(
  { policies: named }: Pick<SwiftSettings, 'policies'>,
  erasure: readonly { readonly name: string }[] = [],
  /** Multi-region policies, which can change at run time. */
  regionalNames: () => readonly string[] = () => [],
): StoragePolicies {
  const all = [
    ...named,
    ...erasure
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
