/** `pileus doctor`: lists problems in order, each with a remedy. */

import { Command } from 'commander';
import type { Finding } from '../doctor/finding.ts';
import { runnable } from '../hints.ts';
import { summaries } from '../summaries.ts';
import { dataOption, folderOf, jsonOption, type OutputOptions, print } from './options.ts';
import { printable } from './printable.ts';

interface DoctorOptions extends OutputOptions {
  readonly bundle?: string;
}

export function doctorCommand(): Command {
  return new Command('doctor')
    .summary(summaries.doctor)
    .description(
      'check the machine, the data folder and the cloud, and print each problem with its remedy; exits 1 if there is a problem',
    )
    .addOption(dataOption())
    .option(
      '--bundle <file>',
      'write logs and state, without secrets, to a support bundle (.tar.gz)',
    )
    .addOption(jsonOption())
    .action(async (options: DoctorOptions) => {
      const folder = folderOf(options);
      const { findings } = await import('../doctor/findings.ts');
      let warnings = 0;
      const found = await findings(folder, (line, level = 'warning') => {
        if (level === 'warning') warnings++;
        process.stderr.write(`${level}: ${printable(runnable(line))}\n`);
      });
      const problems = found.map((one) => ({
        ...one,
        what: runnable(one.what),
        do: runnable(one.do),
      }));
      print(options.json === true ? problems : renderFindings(printable(problems), warnings));
      if (options.bundle !== undefined) {
        const { writeBundle } = await import('../doctor/bundle.ts');
        await writeBundle(folder, options.bundle, problems);
        if (options.json !== true)
          print(`\nWrote the support bundle ${options.bundle}. Review it before you share it.`);
      }
      if (problems.length > 0) process.exitCode = 1;
    });
}

export function renderFindings(problems: readonly Finding[], warnings: number): string {
  if (problems.length === 0 && warnings > 0)
    return `The cloud works, with ${warnings === 1 ? 'the warning' : `the ${warnings} warnings`} above.`;
  if (problems.length === 0) return 'Nothing is wrong.';
  return problems.map((one, at) => `${at + 1}. ${one.what}\n   → ${one.do}`).join('\n');
}
