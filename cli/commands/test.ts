/** `pileus test`. The runner is in `test/runner/`. */
import { Command, InvalidArgumentError, Option } from 'commander';
import { loadFromCheckout } from '../checkout.ts';
import { integerArgument } from './options.ts';

export interface Shard {
  /** Counts from 1. */
  readonly index: number;
  readonly count: number;
}

export interface TestOptions {
  readonly all?: boolean;
  readonly rest?: boolean;
  readonly release?: boolean;
  readonly long?: boolean;
  readonly shard?: Shard;
  readonly resume?: boolean;
  readonly record?: boolean;
  readonly jobs?: number;
  readonly triggers?: boolean;
  readonly changed?: boolean;
  readonly base?: string;
  readonly kind?: string;
  readonly name?: string;
  readonly list?: boolean;
  readonly skipPackages?: boolean;
  readonly seed?: number;
  readonly minutes?: number;
  readonly thorough?: boolean;
  readonly mutate?: boolean;
}

interface Runner {
  runTests(filters: readonly string[], options: TestOptions): Promise<boolean>;
}

const longOption = (flags: string, about: string): Option =>
  new Option(flags, `like --long, but ${about}`).implies({ long: true });

function shardArgument(text: string): Shard {
  const [, index = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(text)?.map(Number) ?? [];
  if (index >= 1 && index <= count) return { index, count };
  throw new InvalidArgumentError('expected a part and the number of parts, such as 3/8.');
}

export function testCommand(): Command {
  return new Command('test')
    .description('run the tests; without options, those that need no root and no system package')
    .argument('[filter...]', 'only test files whose path has these whole segments, such as ring/')
    .option('--all', 'also the second tier, which needs root and installs the packages it declares')
    .addOption(new Option('--rest', 'only the second tier').conflicts('all'))
    .addOption(
      new Option(
        '--release',
        "what a release needs, in at most two hours: both tiers, the upgrade tests, Ceph's s3-tests, Swift's functional tests and a storm",
      ).conflicts(['all', 'rest', 'changed', 'name']),
    )
    .addOption(
      new Option(
        '--long',
        "the long tests, several at once, with each file's result as it ends and its output in .cache/long-tests",
      ).conflicts(['all', 'rest', 'release', 'name', 'mutate']),
    )
    .addOption(
      longOption('--shard <n/m>', 'only the nth of m parts of equal duration').argParser(
        shardArgument,
      ),
    )
    .addOption(longOption('--resume', 'only the files that did not pass their last run'))
    .addOption(
      longOption(
        '--jobs <n>',
        'at most so many files at once (default: two more than the processors, or 1 with --thorough)',
      ).argParser(integerArgument(1, 64)),
    )
    .addOption(
      // New durations would move files into a shard that has already run.
      longOption(
        '--record',
        'also store the durations, by which the shards are balanced',
      ).conflicts('shard'),
    )
    .option('--triggers', 'print what runs each test file in CI, and run nothing')
    .option('--changed', 'only the files that uncommitted changes and unpushed commits can affect')
    .addOption(
      new Option(
        '--base <commit>',
        'like --changed, but for the changes since this commit',
      ).implies({ changed: true }),
    )
    .addOption(
      new Option(
        '--mutate',
        'break each guard of the product in turn, and list those that no test needs: in the changed lines with --changed or --base, otherwise in the sources or subjects (such as deletion) that the filters name, or in all guard files; --list prints the mutants, and --thorough lifts the limits and reuses no verdict',
      ).conflicts(['all', 'rest', 'release', 'kind', 'name', 'seed', 'minutes', 'skipPackages']),
    )
    .option(
      '--kind <kind>',
      'only one kind: tidy, unit, formats, sim, end-to-end, cluster, conformance, release, install (the last two are the long tests)',
    )
    .option('--name <pattern>', 'only tests whose title matches this regular expression')
    .option('--list', 'print the selected files and what they need, and run nothing')
    .option(
      '--seed <n>',
      'seed of the randomized tests and of the order of unit test files, to replay a failure',
      integerArgument(0, 2 ** 32 - 1),
    )
    .option(
      '--minutes <n>',
      'end the tests after so long, and say what failed until then',
      integerArgument(1, 10_000),
    )
    .option('--thorough', 'let randomized tests try all their cases, and long ones their full size')
    .option('--skip-packages', 'assume that the packages which the tests need are installed')
    .action(async (filters: string[], options: TestOptions) => {
      const { runTests } = await loadFromCheckout<Runner>('test', 'test/runner/run-tests.ts');
      if (!(await runTests(filters, options))) process.exitCode = 1;
    });
}
