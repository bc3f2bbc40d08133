import { defineConfig } from 'vitest/config';
import { isClientVariable } from './cli/client-variables.ts';
import { LongestFirst } from './cli/testing/longest-first.ts';
import { outcomeVariable } from './cli/testing/outcome.ts';
import { OutcomeReporter } from './cli/testing/outcome-reporter.ts';

// Tests and the clients that they start must not reach a cloud whose `openrc` this shell has sourced.
for (const name of Object.keys(process.env).filter(isClientVariable)) delete process.env[name];

const elsewhere = ['node_modules/**', '.runtime/**', '.cache/**', 'data/**', 'dashboard/**'];

/**
 * One project a kind of test; `./pileus test` runs them in order, three files at a time. Where time and memory are looked at, one
 * file runs at a time: those of a kind called KIND-alone after the others of KIND.
 */
function kind(
  name: string,
  include: string[],
  options: {
    exclude?: string[];
    serial?: boolean;
    timeoutMs?: number;
    after?: boolean;
    isolate?: boolean;
    properties?: boolean;
  } = {},
) {
  return {
    test: {
      name,
      include,
      exclude: [...elsewhere, ...(options.exclude ?? [])],
      setupFiles: [
        'common/testing/poison-memory.ts',
        ...(options.properties === true ? ['cli/testing/properties.ts'] : []),
      ],
      pool: 'forks' as const,
      experimental: { viteModuleRunner: false, nodeLoader: false },
      isolate: options.isolate ?? true,
      fileParallelism: options.serial !== true,
      // Tests wait for disks, guests and other programs: a third file uses what two leave of two processors.
      maxWorkers: options.serial === true ? 1 : 3,
      sequence: { groupOrder: options.after === true ? 1 : 0 },
      // These limits end what hangs. They check no speed: a busy or slow machine takes many times as long as a quiet one.
      testTimeout: options.timeoutMs ?? 300_000,
      hookTimeout: options.timeoutMs ?? 300_000,
      expect: { poll: { timeout: 120_000 } },
    },
  };
}

// Real outside programs stand beside rooms in files of these names; they are conformance, not unit tests.
const outside = ['**/clients.test.ts', '**/conformance/**/*.test.ts', 'tools/**/*.test.ts'];

// How soon, or in how much memory, is part of what they say.
const alone = ['revocation', 'uploads-memory'].map((name) => `test/conformance/${name}.test.ts`);

// Whole suites of others, other people's images and engines, long recoveries and storms: run by themselves before a release, since they take as long as all the rest.
const beforeRelease = [
  'test/conformance/tempest/**/*.test.ts',
  'test/conformance/guides/*.test.ts',
  'test/conformance/hypervisors/*.test.ts',
  'test/conformance/applications/*.test.ts',
  ...[
    'client-options',
    'cloud-image',
    'dashboard-compute',
    'dashboard-storage',
    'days-work',
    'demo',
    'guest-data',
    'openstack-server-verbs',
    'sparse-disks',
    'stack-kills',
  ].map((name) => `test/conformance/${name}.test.ts`),
  ...[
    'database-outlives-control-plane',
    'database-outlives-api-node',
    'engine-upgrade',
    'fault-storm',
    'oversized-requests',
    'reclaim',
    'replaced-device',
    'restored-ring',
    'server-storm',
    'volume-storm',
  ].map((name) => `test/cluster/${name}.test.ts`),
  'test/external/*.test.ts',
  'test/functions/**/*.test.ts',
  'test/machines/**/*.test.ts',
  'test/regions/**/*.test.ts',
  'ring/conformance/swift.test.ts',
  'tools/guest-image/*.test.ts',
  'test/install/real-kernel/*.test.ts',
];

// Stored bytes of every format version, opened again.
const golden = ['**/golden/**/*.test.ts'];

const outcome = process.env[outcomeVariable];

export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    reporters: ['default', ...(outcome === undefined ? [] : [new OutcomeReporter(outcome)])],
    projects: [
      kind('tidy', ['test/tidy/**/*.test.ts']),
      kind('unit', ['**/*.test.ts'], {
        exclude: ['test/**', ...golden, ...outside],
        isolate: false,
        properties: true,
      }),
      kind('formats', ['test/formats/**/*.test.ts', ...golden], { properties: true }),
      kind('sim', ['test/sim/**/*.test.ts'], { timeoutMs: 300_000 }),
      kind('cluster', ['test/cluster/**/*.test.ts'], {
        exclude: beforeRelease,
        timeoutMs: 600_000,
      }),
      kind('conformance', ['test/conformance/**/*.test.ts', ...outside], {
        exclude: [...alone, ...beforeRelease],
        timeoutMs: 600_000,
      }),
      kind('conformance-alone', alone, { serial: true, timeoutMs: 600_000, after: true }),
      kind('release', beforeRelease, { serial: true, timeoutMs: 900_000 }),
      kind('install', ['test/install/**/*.test.ts'], {
        exclude: beforeRelease,
        serial: true,
        timeoutMs: 900_000,
      }),
    ],
  },
});
