/** `pileus test`: installs what the tests need and runs them all, cheapest first; lists at the end what ran by kind. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { Failure } from '#common/failure';
import { ensurePackages, packagesFor } from '#server/packages';
import { type FileTime, type Outcome, outcomeVariable, readOutcome } from '../testing/outcome.ts';
import { integerArgument, print } from './options.ts';

const root = join(import.meta.dirname, '../..');

/** The clients and peers that tests run against the product, from Debian. */
const testPackages = [
  ...packagesFor.guest,
  ...packagesFor.images,
  ...packagesFor.networks,
  ...packagesFor.checksums,
  'gcc',
  'libc6-dev',
  'busybox',
  'openssh-client',
  'tcpdump',
  'iputils-ping',
  'python3-swiftclient',
  'python3-openstackclient',
  'python3-keystoneclient',
  'python3-barbicanclient',
  'python3-glanceclient',
  'python3-osc-placement',
  'python3-heatclient',
  'python3-gnocchiclient',
  'python3-cloudkittyclient',
  'python3-aodhclient',
  'python3-openstacksdk',
  'tempest',
  'slapd',
  'ldap-utils',
  'python3-boto3',
  'awscli',
  's3cmd',
  'rclone',
  'restic',
  's3fs',
  'fio',
  'libnbd-bin',
  'python3-libnbd',
  'nbdkit',
  'python3-swift',
  'wrk',
  'bzip2',
  'procps',
  'nftables',
  'faketime',
  'pebble',
  'postgresql',
  'redis-tools',
  'chromium',
];

/** What else tests of the packages need: tools that make roots and containers, and the shells that are offered completion. */
const installTestPackages = ['mmdebstrap', 'runc', 'umoci', 'zsh', 'fish', 'groff'];

/** The servers that release tests run, besides those above. */
const externalTestPackages = ['pgbouncer', 'prometheus', 'nginx', 'haproxy'];

/** Kinds of test in the order in which they run: what each folder or name holds. */
const usualKinds = ['tidy', 'unit', 'formats', 'sim', 'cluster', 'conformance'] as const;
/** `release`: whole suites of others and the long storm; `install`: packages on an empty Debian. They run only when they are named. */
export const testKinds = [...usualKinds, 'release', 'install'] as const;
export type TestKind = (typeof testKinds)[number];

const startsClouds: ReadonlySet<TestKind> = new Set([
  'cluster',
  'conformance',
  'release',
  'install',
]);

interface TestOptions {
  readonly kind?: string;
  readonly skipPackages?: boolean;
  readonly seed?: number;
  readonly minutes?: number;
  readonly thorough?: boolean;
}

interface Tally extends Outcome {
  readonly seconds: number;
}

export function testCommand(): Command {
  return new Command('test')
    .description('install what the tests need and run them')
    .argument('[filter...]', 'only test files whose path contains one of these')
    .option(
      '--kind <kind>',
      `only one kind: ${testKinds.join(', ')} (the last two run only when they are named)`,
    )
    .option(
      '--seed <n>',
      'seed of the randomised tests, to replay a failure',
      integerArgument(0, 2 ** 32 - 1),
    )
    .option(
      '--minutes <n>',
      'end the tests after so long, and say what failed until then',
      integerArgument(1, 10_000),
    )
    .option('--thorough', 'let the randomised tests try all their cases, as before a release')
    .option('--skip-packages', 'do not look for Debian packages first')
    .action(async (filters: string[], options: TestOptions) => {
      const endMs = performance.now() + (options.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
      const kinds = chosenKinds(options.kind);
      const more = kinds.includes('install') ? [...installTestPackages] : [];
      if (kinds.includes('release')) more.push(...externalTestPackages, 'mmdebstrap');
      if (options.skipPackages !== true) ensurePackages([...testPackages, ...more], 'the tests');
      if (options.skipPackages !== true)
        await (await import('#server/failover/managed/install')).installMemberPrograms();
      const whole = filters.length === 0 && options.kind === undefined;
      // Each of several checkers would find out for itself what the others know: twice the work, and no sooner done on two processors.
      const types = ['--noEmit', '--checkers', '1'];
      if (kinds.some((kind) => startsClouds.has(kind))) joinSources();
      const run = { filters, seed: options.seed, thorough: options.thorough === true, endMs };
      // Checks use one processor each: they run beside the first kind.
      const checking = whole
        ? Promise.all([
            check('types', 'tsc', types),
            check('format and lint', 'biome', ['check', '--error-on-warnings', '.']),
            check('types of the dashboard', 'tsc', [...types, '-p', 'dashboard']),
          ])
        : Promise.resolve([]);
      const tallies = new Map<TestKind, Tally>();
      const [first, ...others] = kinds;
      if (first !== undefined) tallies.set(first, await runKind(first, run));
      const checks = await checking;
      for (const kind of others) tallies.set(kind, await runKind(kind, run));
      report(checks, tallies);
    });
}

function chosenKinds(kind: string | undefined): readonly TestKind[] {
  if (kind === undefined) return usualKinds;
  const found = testKinds.find((known) => known === kind);
  if (found === undefined)
    throw new Failure(
      'invalid',
      'no-such-kind',
      `There is no kind of test called ${kind}: ${testKinds.join(', ')}`,
    );
  return [found];
}

/** Their clouds start from the joined sources, as a user's do from the second time on. */
function joinSources(): void {
  const env = { ...process.env, PILEUS_JOIN: 'now' };
  spawnSync(join(root, 'pileus'), ['--version'], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  // For whoever starts a cloud from here: none has to look for changes.
  process.env.PILEUS_JOIN = 'done';
}

interface Check {
  readonly name: string;
  readonly passed: boolean;
  /** What the tool printed, and how it ended. */
  readonly said: string;
}

async function check(name: string, tool: string, args: readonly string[]): Promise<Check> {
  const child = spawn(join(root, 'node_modules/.bin', tool), args, {
    cwd: root,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const pieces: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (piece: Buffer) => pieces.push(piece));
  const { status, end } = await endOf(child);
  const said = Buffer.concat(pieces).toString();
  print(`── ${name}`);
  if (said !== '') print(said.trimEnd());
  return { name, passed: status === 0, said: `${said}${tool} ${end}` };
}

interface End {
  readonly status: number | undefined;
  readonly end: string;
}

const endOf = (child: ChildProcess): Promise<End> =>
  new Promise((resolve) => {
    child.on('error', (error) => resolve({ status: undefined, end: error.message }));
    child.on('close', (status, signal) =>
      resolve({ status: status ?? undefined, end: `ended with ${signal ?? status}` }),
    );
  });

interface Run {
  readonly filters: readonly string[];
  readonly seed: number | undefined;
  readonly thorough: boolean;
  /** On the clock of `performance`. */
  readonly endMs: number;
}

async function runKind(kind: TestKind, { filters, seed, thorough, endMs }: Run): Promise<Tally> {
  print(`── ${kind}`);
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-test-'));
  const written = join(folder, 'outcome.json');
  const startedMs = performance.now();
  const args = [
    'run',
    '--project',
    kind,
    '--project',
    `${kind}-alone`,
    '--passWithNoTests',
    ...filters,
  ];
  const run = spawn(join(root, 'node_modules/.bin/vitest'), args, {
    cwd: root,
    stdio: 'inherit',
    // None is as good as no limit there.
    ...(endMs === Number.POSITIVE_INFINITY
      ? {}
      : { timeout: Math.max(1, Math.round(endMs - startedMs)) }),
    env: {
      ...process.env,
      [outcomeVariable]: written,
      ...(seed === undefined ? {} : { PILEUS_TEST_SEED: String(seed) }),
      ...(thorough ? { PILEUS_TEST_THOROUGH: '1' } : {}),
    },
  });
  const { status, end } = await endOf(run);
  const ended = `vitest ${end}`;
  const outcome = readOutcome(written, ended);
  fs.rmSync(folder, { recursive: true, force: true });
  const seconds = (performance.now() - startedMs) / 1000;
  if (status === 0 || outcome.failed > 0) return { ...outcome, seconds };
  const problems = [{ where: 'the run itself', said: `${ended}, though no test failed` }];
  return { ...outcome, failed: 1, problems, seconds };
}

function report(checks: readonly Check[], tallies: ReadonlyMap<TestKind, Tally>): void {
  // Said again, because half an hour of tests lies between; last, because logs are cut at their beginning.
  for (const { name, passed, said } of checks)
    if (!passed) print(`\nfailed: ${name}\n${said.slice(-10_000)}`);
  for (const [kind, { problems }] of tallies)
    for (const { where, said } of problems)
      print(`\nfailed: ${kind}: ${where}\n${said.slice(0, 5_000)}`);
  printSlowest([...tallies.values()].flatMap(({ times }) => times));
  print('\nkind          files  passed  failed  skipped  seconds');
  const total = { passed: 0, failed: 0, skipped: 0 };
  for (const { name, passed } of checks) {
    print(`${name.padEnd(15)}   -  ${passed ? '     1       0' : '     0       1'}`);
    if (passed) total.passed++;
    else total.failed++;
  }
  for (const [kind, tally] of tallies) {
    const numbers = [tally.files, tally.passed, tally.failed, tally.skipped].map((n, at) =>
      String(n).padStart([5, 7, 7, 8][at] ?? 7),
    );
    print(`${kind.padEnd(13)} ${numbers.join(' ')}  ${tally.seconds.toFixed(0).padStart(7)}`);
    for (const key of ['passed', 'failed', 'skipped'] as const) total[key] += tally[key];
  }
  print(`\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
  if (total.failed > 0 || total.passed === 0) process.exitCode = 1;
}

/** The files to begin with when the tests take too long. */
function printSlowest(times: readonly FileTime[]): void {
  const slowest = times.toSorted((a, b) => b.seconds - a.seconds).slice(0, 40);
  if (slowest.length < 40) return;
  print('\nseconds  slowest files');
  for (const { file, seconds } of slowest) print(`${seconds.toFixed(0).padStart(7)}  ${file}`);
}
