/** Parses the command line and runs one command. */

import { type Command, CommanderError } from 'commander';
import { firstErrorOf, isFailure, messageOf } from '#common/failure';
import { printableLine } from './commands/printable.ts';
import { linesOf } from './error-lines.ts';
import { exitCodes } from './exit-codes.ts';
import { runnable } from './hints.ts';
import { programFor, programWith } from './program.ts';

async function programOf(words: readonly string[]): Promise<Command> {
  if (words[0] !== 'server') return programFor(words.find((word) => !word.startsWith('-')));
  const { serverCommandFor } = await import('./commands/server.ts');
  return programWith(serverCommandFor(words.slice(1)));
}

/** The command's own error matters more than a failure to load a command that it mentions. */
function withHints(line: string): string {
  try {
    return runnable(line);
  } catch (cause) {
    console.error(`pileus: ${messageOf(cause)}`);
    return line;
  }
}

/** Returns the exit code. */
export async function runCommandLine(): Promise<number> {
  try {
    await (await programOf(process.argv.slice(2))).parseAsync(process.argv);
    return typeof process.exitCode === 'number' ? process.exitCode : 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    const lines = linesOf(error).map((line) => withHints(printableLine(line)));
    process.stderr.write(`pileus: ${lines.join('\n')}\n`);
    const first = firstErrorOf(error);
    if (!isFailure(first) || process.env.PILEUS_TRACE !== undefined) console.error(error);
    return isFailure(first) ? exitCodes[first.kind] : 70;
  }
}
