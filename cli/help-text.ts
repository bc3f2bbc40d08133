/** The program's own help: one screen, and with `help --all` a line for every command. */
import { commandGroups, loadCommand } from './command-table.ts';
import { summaries } from './summaries.ts';

const titleWidth = 12;

/** Without `showsAll`, the commands that are not in `summaries` share a line in each group. */
export function renderHelp(showsAll: boolean): string {
  const lines = Object.entries(commandGroups).flatMap(([title, files]) => {
    const all = Object.keys(files);
    if (showsAll) return ['', `${title}:`, ...all.map((name) => lineOf(name, summaryOf(name)))];
    const described = Object.entries(summaries).filter(([name]) => name in files);
    const names = all.filter((name) => !(name in summaries)).join(', ');
    if (described.length === 0) return `${`${title}:`.padEnd(titleWidth)}${names}`;
    return [
      `${title}:`,
      ...described.map(([name, summary]) => lineOf(name, summary)),
      `  ${'also:'.padEnd(titleWidth - 2)}${names}`,
    ];
  });
  return [
    'Usage: pileus COMMAND [--data DIR] [--json]',
    'Distributed object and block storage: S3, Swift, NBD, iSCSI and OpenStack APIs.',
    ...lines,
    '',
    `Details: pileus COMMAND --help${showsAll ? '' : '     Every command explained: pileus help --all'}`,
    '',
  ].join('\n');
}

const lineOf = (name: string, summary = ''): string =>
  `  ${`${name} `.padEnd(titleWidth - 2)}${summary}`;

function summaryOf(name: string): string | undefined {
  const command = loadCommand(name);
  return command?.summary() || command?.description();
}
