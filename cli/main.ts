/** The entry point: parses the command line and runs one command. */
import { CommanderError } from 'commander';
import { isFailure, messageOf } from '#common/failure';
import { printableText } from './commands/printable.ts';
import { exitCodes } from './exit-codes.ts';
import { program } from './program.ts';

async function main(): Promise<number> {
  try {
    await program().parseAsync(process.argv);
    return typeof process.exitCode === 'number' ? process.exitCode : 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    process.stderr.write(`pileus: ${printableText(messageOf(error))}\n`);
    if (!isFailure(error) || process.env.PILEUS_TRACE !== undefined) console.error(error);
    return isFailure(error) ? exitCodes[error.kind] : 70;
  }
}

// A reader such as `head` may close the pipe early. The command still completes.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
});
process.exitCode = await main();
