/** The entry point of `pileus bench`. */
import { benchProgram } from './commands.ts';

/** `args` are the arguments after `pileus bench`. */
export async function runBench(args: readonly string[]): Promise<void> {
  const program = benchProgram(
    (text) => process.stdout.write(`${text}\n`),
    (line) => process.stderr.write(`bench: ${line}\n`),
  );
  program.exitOverride();
  for (const command of program.commands) command.exitOverride();
  await program.parseAsync([...args], { from: 'user' });
}
