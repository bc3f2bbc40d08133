/** The entry point of `pileus bench`. */
import { benchProgram } from './commands.ts';

export { type Comparison, compareRows, median, renderComparison } from './compare.ts';
export { type MeasureOptions, measure } from './measure.ts';
export { objectPreset, type PresetName, type PresetOptions, volumePreset } from './presets.ts';
export { type MachineUse, watchMachine } from './processes.ts';
export { type Result, type Row, readResult, writeResult } from './result.ts';
export { renderRows } from './table.ts';
export { parseTarget, type ServerLocation, type Target } from './target.ts';
export type { ObjectWorkload, VolumeWorkload } from './workload.ts';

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
