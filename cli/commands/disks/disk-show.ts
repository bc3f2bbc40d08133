/** `pileus disk show`: everything that is known about one device, to find why it fails. */
import type { Command } from 'commander';
import { Failure } from '#common/failure';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { type LogEntry, matchesFilter, parseEntry, renderEntry } from '../../logs/log-entries.ts';
import { openLog } from '../../logs/open-log.ts';
import { cloudCommand, folderOf, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderDisk } from './disk-text.ts';

const warningsMax = 10;
const heading = "Its last warnings in this machine's log:";

export function showCommand(): Command {
  const about = 'show why a device is failing: its errors, SMART data, remedy and logged warnings';
  return cloudCommand('show', about)
    .argument('<device>', 'such as d2')
    .action(async (name: string, options: OutputOptions) => {
      const status = await call(folderOf(options), 'status');
      const device = status.devices.find((one) => one.name === name);
      if (device === undefined) {
        const message = `There is no device ${name}: see \`pileus disk list\``;
        throw new Failure('missing', 'no-such-device', message);
      }
      const problems = status.problemsByDevice[name] ?? [];
      const warnings = warningsOf(folderOf(options), name);
      if (options.json === true) return print({ ...device, problems, warnings });
      const sections = [
        renderDisk(device),
        problems.map((text) => `! ${printableLine(runnable(text))}`).join('\n'),
        warnings.length === 0 ? '' : [heading, ...warnings.map(renderEntry)].join('\n'),
      ];
      print(sections.filter((text) => text !== '').join('\n\n'));
    });
}

function warningsOf(folder: DataFolder, device: string): LogEntry[] {
  const matches = (line: string) =>
    line.includes(device) && matchesFilter(parseEntry(line), { device, level: 'warn' });
  const reader = openLog(folder, 'pileus');
  try {
    reader.seekLast(warningsMax, matches);
    const entries: LogEntry[] = [];
    for (const line of reader.read()) if (matches(line)) entries.push(parseEntry(line));
    return entries;
  } finally {
    reader.close();
  }
}
