/** `pileus help`, and the commands that a help lists. */
import { Command } from 'commander';
import { renderHelp } from './help-text.ts';
import { findSubcommand } from './hints.ts';

export function helpCommand(programFor: (name?: string) => Command): Command {
  return new Command('help')
    .description('show the help of a command')
    .argument('[command...]')
    .option('--all', 'describe every command')
    .action((words: string[], { all }: { all?: boolean }) => {
      if (all === true) return void process.stdout.write(renderHelp(true));
      const root = programFor(words[0]);
      const { command, rest } = findCommand(root, words);
      if (rest.length > 0) root.error(`error: unknown command '${words.join(' ')}'`);
      command.outputHelp();
    });
}

/** Follows `words` down the tree of commands. `rest` has the words that name no command. */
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
