/** The program's own help: one screen, and with `help --all` a line for every command. */

import { Command } from 'commander';
import { print } from './commands/options.ts';
import { findSubcommand } from './hints.ts';

export interface CommandGroup {
  readonly title: string;
  /** Each has a line with its summary. */
  readonly described?: readonly Command[];
  /** These share one line, unless all are asked for. */
  readonly named?: readonly Command[];
}

const titleWidth = 12;

export function renderHelp(groups: readonly CommandGroup[], showsAll: boolean): string {
  const lines = groups.flatMap(({ title, described = [], named = [] }) => {
    const names = named.map((command) => command.name()).join(', ');
    if (!showsAll && described.length === 0) return `${`${title}:`.padEnd(titleWidth)}${names}`;
    return [
      ...(showsAll ? [''] : []),
      `${title}:`,
      ...(showsAll ? [...described, ...named] : described).map(lineOf),
      ...(showsAll || names === '' ? [] : [`  ${'also:'.padEnd(titleWidth - 2)}${names}`]),
    ];
  });
  return [
    'Usage: pileus COMMAND [--data DIR] [--json]',
    'Distributed object and block storage: S3, Swift, NBD, iSCSI and OpenStack APIs.',
    ...(showsAll ? [] : ['']),
    ...lines,
    '',
    `Details: pileus COMMAND --help${showsAll ? '' : '     Every command explained: pileus help --all'}`,
    '',
  ].join('\n');
}

const lineOf = (command: Command): string =>
  `  ${`${command.name()} `.padEnd(titleWidth - 2)}${command.summary() || command.description()}`;

export function helpCommand(root: Command, groups: readonly CommandGroup[]): Command {
  return new Command('help')
    .description('show the help of a command')
    .argument('[command...]')
    .option('--all', 'describe every command')
    .action((words: string[], { all }: { all?: boolean }) => {
      if (all === true) return print(renderHelp(groups, true), '');
      const { command, rest } = findCommand(root, words);
      if (rest.length > 0) root.error(`error: unknown command '${words.join(' ')}'`);
      command.outputHelp();
    });
}

/** Follows `words` down the tree of commands. `rest` has those that name no command. */
function findCommand(
  command: Command,
  words: readonly string[],
): { readonly command: Command; readonly rest: readonly string[] } {
  const [word = '', ...rest] = words;
  const below = findSubcommand(command, word);
  return below === undefined ? { command, rest: words } : findCommand(below, rest);
}

/** Without `help`. */
export const listedCommands = (command: Command): Command[] =>
  command
    .createHelp()
    .visibleCommands(command)
    .filter((one) => one.name() !== 'help');
