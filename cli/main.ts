/** The entry point: parses the command line and runs one command. */

import { type Command, CommanderError } from 'commander';
import { isFailure, messageOf } from '#common/failure';
import { noteOutputFailure } from './commands/options.ts';
import { printableLine } from './commands/printable.ts';
import { linesOf } from './error-lines.ts';
import { exitCodes } from './exit-codes.ts';
import { noteAllCommands, runnable } from './hints.ts';
import { rootCommand } from './root-command.ts';

let whole: Promise<Command> | undefined;
const loadProgram = () => (whole ??= import('./program.ts').then(({ program }) => program()));
const loadHints = async () => noteAllCommands(await loadProgram());

/** A start runs this program twice, and needs the other commands only when it prints. */
async function programFor(name: string | undefined): Promise<Command> {
  if (name === 'server') {
    const { serverCommandFor } = await import('./commands/server.ts');
    const command = serverCommandFor(process.argv.slice(3), loadHints);
    if (command.commands.length > 0) command.hook('preAction', loadHints);
    return rootCommand().addCommand(command.exitOverride());
  }
  if (name !== 'up') return loadProgram();
  const { upCommand } = await import('./commands/up.ts');
  return rootCommand().addCommand(upCommand(loadHints).exitOverride());
}

async function main(): Promise<number> {
  try {
    await (await programFor(process.argv[2])).parseAsync(process.argv);
    return typeof process.exitCode === 'number' ? process.exitCode : 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    // The command's own error matters more than a failure to load its hints.
    await loadHints().catch((cause: unknown) => console.error(`pileus: ${messageOf(cause)}`));
    const lines = linesOf(error).map((line) => runnable(printableLine(line)));
    process.stderr.write(`pileus: ${lines.join('\n')}\n`);
    if (!isFailure(error) || process.env.PILEUS_TRACE !== undefined) console.error(error);
    return isFailure(error) ? exitCodes[error.kind] : 70;
  }
}

// Neither a reader that closes the pipe early nor a full disk stops a command, or a server.
let isOutputLost = false;
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  noteOutputFailure();
  if (error.code === 'EPIPE' || isOutputLost) return;
  isOutputLost = true;
  process.stderr.write(`pileus: cannot write the output: ${error.message}\n`);
  process.exitCode ||= 1;
});
// There is nowhere left to report this error.
process.stderr.on('error', () => undefined);
process.exitCode = (await main()) || (isOutputLost ? 1 : 0);
