/** Something runs every test file. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { testCommand } from '../../cli/commands/test.ts';
import { select } from '../runner/selection.ts';
import { nightlyShards } from '../runner/shards.ts';
import { listTestFiles } from '../runner/test-files.ts';
import { fileOf, importsOf, root, sources, trackedFiles } from './sources.ts';

const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');
const commandsIn = (text: string): string[] =>
  text.match(/(?<=(?:^|run: )\.\/pileus test ).*/gm) ?? [];

test('each test file runs once, for a pull request or in a nightly shard', () => {
  const [tests, nightly] = ['tests', 'nightly'].map((name) =>
    read(`.github/workflows/${name}.yml`),
  );
  expect(parse(tests ?? '').on).toHaveProperty('pull_request');
  expect(tests).toContain('run: .ci/run');
  const { on, jobs } = parse(nightly ?? '');
  expect(on).toHaveProperty('schedule');
  const shards: number[] = jobs.long.strategy.matrix.shard;
  expect(shards).toHaveLength(nightlyShards);
  const commands = [
    ...commandsIn(read('.ci/run')),
    ...shards.flatMap((shard) => commandsIn(nightly?.replace('$SHARD', String(shard)) ?? '')),
  ];
  const files = listTestFiles();
  const run = commands.flatMap((command) => {
    const parser = testCommand().exitOverride();
    const { operands, unknown } = parser.parseOptions(
      command.replace(/ ?--minutes.*/, '').match(/\S+/g) ?? [],
    );
    expect(unknown).toEqual([]);
    return select(files, { ...parser.opts(), filters: operands }, () => true).selected;
  });
  const pathsOf = (list: typeof run, onPostgresql: boolean) =>
    list.flatMap((file) => (file.onPostgresql === onPostgresql ? file.path : [])).sort();
  const tracked = trackedFiles().filter((path) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(path));
  expect(pathsOf(run, false)).toEqual(tracked.sort());
  expect(pathsOf(run, true)).toEqual(pathsOf(files, true));
});

test('a shard cannot change the durations that divide the other shards', async () => {
  const command = testCommand()
    .exitOverride()
    .configureOutput({ writeErr: () => undefined });
  const run = command.parseAsync(['--shard', '1/8', '--record', '--list'], { from: 'user' });
  await expect(run).rejects.toMatchObject({ code: 'commander.conflictingOption' });
});

test('each contract is imported', () => {
  const all = sources();
  const imported = new Set(all.flatMap((one) => importsOf(one).map((name) => fileOf(one, name))));
  const contracts = all.map(({ path }) => path).filter((path) => path.endsWith('.contract.ts'));
  expect(contracts.filter((path) => !imported.has(path))).toEqual([]);
});
