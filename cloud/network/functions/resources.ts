/** What an instance of each kind may use. Its host enforces it, and the schedulers count it. */
import { balancerMemoryMib } from '#core/schemas/network/settings';
import type { FunctionResources } from './interface.ts';

const usual: FunctionResources = { memoryMib: 256, vcpus: 1 };

const byKind: Readonly<Record<string, FunctionResources>> = {
  // Its memory caps add up to 92 MiB, and a reload holds two sets of rules.
  suricata: { memoryMib: 384, vcpus: 1 },
  // Its daemon only holds the namespace.
  'tap-relay': { memoryMib: 32, vcpus: 0.25 },
};

export function resourcesOf(kind: string, settings = { balancerMemoryMib }): FunctionResources {
  if (kind === 'haproxy') return { memoryMib: settings.balancerMemoryMib, vcpus: 1 };
  return byKind[kind] ?? usual;
}
