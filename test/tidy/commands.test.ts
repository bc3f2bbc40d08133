/** The shape of the command line, and the commands that messages and pages print. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { completionTree } from '../../cli/completion/tree.ts';
import { listedCommands } from '../../cli/help.ts';
import { optionsOf, parseMention } from '../../cli/hints.ts';
import { program } from '../../cli/program.ts';
import { root, trackedFiles } from './sources.ts';

const pileus = program();
const below = (command: Command): Command[] =>
  listedCommands(command).flatMap((one) => [one, ...below(one)]);
const current = new Set(below(pileus));

test('the help fits a terminal of 80 by 24, and names every command once', () => {
  const help = pileus.helpInformation().trimEnd().split('\n');
  expect(help.length).toBeLessThanOrEqual(24);
  expect(help.filter((line) => line.length > 80)).toEqual([]);
  const named = help.flatMap((line) => {
    const [, described, list] = /^ {2}([a-z-]+) |^ *\w+: +([a-z, -]+)$/.exec(line) ?? [];
    return described ?? list?.split(', ') ?? [];
  });
  expect(named).toEqual(listedCommands(pileus).map((one) => one.name()));
  expect([named[0], named.at(-1)]).toEqual(['bucket', 'sim']);
  expect(completionTree(pileus)[0]?.commands.map(({ name }) => name)).toEqual(named);
});

test('every command that lists or shows takes --json', () => {
  const lacking = [...current].filter(
    (one) =>
      /^(list|show|status|snapshots|attachments|events|audit|logs)$/.test(one.name()) &&
      !one.options.some(({ long }) => long === '--json'),
  );
  // It prints a summary of a file that is JSON already.
  expect(lacking.map((one) => `${one.parent?.name()} ${one.name()}`)).toEqual(['ring show']);
});

const exempt = [
  // These tell of earlier releases, or name commands that do not exist on purpose.
  /^(test\/|docs\/decisions\/|CHANGELOG)|\.test\.ts$/,
  // These have labels for key derivation, which begin with the product's name.
  /^docs\/formats\/|\/(blob-names|object-encryption|session-tokens|store\/identity)\.ts/,
];
const printing = /\.(tsx?|md|ya?ml|sh|service)$|postinst$/;

test('every printed command exists, and has the printed options', () => {
  const wrong: string[] = [];
  for (const path of trackedFiles().filter((one) => printing.test(one))) {
    if (exempt.some((pattern) => pattern.test(path))) continue;
    const text = fs
      .readFileSync(join(root, path), 'utf8')
      .split('\n')
      .filter((line) => line.includes('pileus ') || line.includes('commandName} '))
      .join('\n')
      .replaceAll(/\$\{commandName\}/g, './pileus')
      .replaceAll(/\$?\{[^{}\n]*\}/g, 'X')
      .replaceAll('\\`', '`');
    for (const match of text.matchAll(/(`|\.\/|(?<![\w./@:-]))pileus(?= [a-z])/g)) {
      const rest = text.slice(match.index + match[0].length, match.index + 400);
      const { command, flags, unknown, length } = parseMention(pileus, rest);
      // Without backticks, the words after a group may be the rest of a sentence.
      if (command === pileus && (match[1] === '' || unknown === undefined)) continue;
      // It passes its options on to the benchmarks.
      if (command.name() === 'bench') continue;
      const known = ['--help', ...optionsOf(command).flatMap(({ long, short }) => [long, short])];
      const hasDefault = command.name() === 'import';
      const isKnown = unknown === undefined || match[1] === '' || hasDefault;
      if (!isKnown || flags.some((flag) => !known.includes(flag)))
        wrong.push(`${path}: pileus${rest.slice(0, length)} ${unknown ?? ''}`);
    }
  }
  expect(wrong).toEqual([]);
});
