/** The entry point. The program's own help needs no parser, which would double its cost. */
import { noteOutputFailure } from './commands/output-state.ts';
import { renderHelp } from './help-text.ts';

async function main(): Promise<number> {
  if (!['--help', '-h'].includes(process.argv.slice(2).join(' ')))
    return await (await import('./command-line.ts')).runCommandLine();
  process.stdout.write(renderHelp(false));
  return 0;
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
