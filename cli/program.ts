/** The program, with the commands that an invocation needs. */
import { Command } from 'commander';
import { versionText } from '#membership/version';
import { commandFiles, loadCommand } from './command-table.ts';
import { helpCommand } from './help.ts';
import { renderHelp } from './help-text.ts';
import { noteInvocation } from './hints.ts';

/** With all commands, for the completion and the manual. */
export const program = (): Command => programOf([...commandFiles.keys()].map(loadCommand));

/** The other commands have only their names, from which a mistyped command gets its suggestion. */
export function programWith(command: Command | undefined): Command {
  return programOf(
    [...commandFiles.keys()].map((name) =>
      name === command?.name() ? command : new Command(name),
    ),
  );
}

function programOf(commands: readonly (Command | undefined)[]): Command {
  const root = new Command('pileus')
    .description(
      'Distributed object and block storage (S3, Swift, Cinder, NBD) with an OpenStack-compatible cloud.',
    )
    .version(versionText)
    .exitOverride()
    .helpCommand(false)
    .showHelpAfterError('(see --help)')
    .configureHelp({ formatHelp: () => renderHelp(false) })
    .hook('preAction', (_, command) => noteInvocation(command, programFor));
  for (const command of [...commands, helpCommand(programFor)])
    if (command !== undefined) root.addCommand(command.exitOverride());
  return root;
}

export const programFor = (name = ''): Command => programWith(loadCommand(name));
