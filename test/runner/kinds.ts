/** The kinds of test, and which files belong to each. */
import { matchesGlob } from 'node:path';

export const kinds = [
  'tidy',
  'unit',
  'formats',
  'sim',
  'end-to-end',
  'cluster',
  'conformance',
  'release',
  'install',
] as const;
export type Kind = (typeof kinds)[number];

/** These are in neither tier: they run only when `--kind` names them. */
export const isOnRequest = (kind: Kind): boolean => kind === 'release' || kind === 'install';

/** Files of the other kinds share processes. */
export const startsClouds = (kind: Kind): boolean =>
  !['tidy', 'unit', 'formats', 'sim'].includes(kind);

/** External suites, storms, benchmarks, and other long tests whose subject rarely changes. */
const release = [
  'test/conformance/{tempest,guides,hypervisors,applications}/**',
  ...[
    'client-options',
    'cloud-image',
    'dashboard-compute',
    'dashboard-objects',
    'dashboard-outcomes',
    'dashboard-storage',
    'dashboard-tour',
    'days-work',
    'demo',
    'guest-data',
    'network-client',
    'openstack-server-verbs',
    'outside-access',
    'sparse-disks',
    'stack-kills',
    'stack-types',
  ].map((name) => `test/conformance/${name}.test.ts`),
  ...[
    'bad-disk',
    'bad-disk-waits',
    'cluster-bench',
    'database-outlives-control-plane',
    'database-outlives-api-node',
    'disk-classes',
    'disk-commands',
    'engine-upgrade',
    'fault-storm',
    'full-disk/fill-and-empty',
    'full-disk/fill-and-grow',
    'grow-from-one-disk',
    'grpc',
    'kill-nine',
    'minio-folder',
    'worker-crashes',
    'mounted-database',
    'oversized-requests',
    'reclaim',
    'replaced-device',
    'restored-ring',
    'scale-bench',
    'scale-reads',
    'server-storm',
    'side-by-side-bench',
    'system-disks',
    'two-api-nodes',
    'volume-storm',
    'volume-workers',
  ].map((name) => `test/cluster/${name}.test.ts`),
  'test/{external,functions,machines,regions}/**',
  'test/install/real-kernel/**',
  'test/integration/{container,vpn}.test.ts',
  'test/sim/classes-under-faults.test.ts',
  'test/sim/product/replay.test.ts',
  'test/runner/mutation/mutation.test.ts',
  'cloud/{metering,orchestration}/oversized.test.ts',
  'cloud/network/{moving-addresses,switch-traffic}.test.ts',
  'compute-hooks/drivers/qemu/uefi.test.ts',
  'ring/conformance/swift.test.ts',
  'tools/guest-image/**',
];

/** The first match decides. */
const patterns: readonly (readonly [Kind, readonly string[]])[] = [
  ['release', release],
  ['install', ['test/install/**']],
  ['tidy', ['test/tidy/**']],
  ['sim', ['test/sim/**']],
  ['end-to-end', ['test/end-to-end/**']],
  ['cluster', ['test/{cluster,integration}/**']],
  ['formats', ['test/formats/**', '**/golden/**']],
  ['conformance', ['**/conformance/**', '**/clients.test.ts', 'tools/**']],
];

/** `path` is relative to the repository's root. */
export function kindOf(path: string): Kind {
  const match = patterns.find(([, globs]) => globs.some((glob) => matchesGlob(path, glob)));
  return match?.[0] ?? 'unit';
}
