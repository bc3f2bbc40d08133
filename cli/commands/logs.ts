/** `pileus logs`: this machine's log, also while the cloud is down. */
import * as fs from 'node:fs';
import { setTimeout as sleep, setImmediate as yieldTurn } from 'node:timers/promises';
import { Argument, Command, Option } from 'commander';
import { Failure } from '#common/failure';
import { type DataFolder, findRunningPid } from '#membership/folder/data-folder';
import { lastStartFailure } from '#server/start/start-steps';
import { runnable } from '../hints.ts';
import {
  componentOf,
  type LogEntry,
  type LogFilter,
  levels,
  matchesFilter,
  parseEntry,
  renderEntry,
} from '../logs/log-entries.ts';
import type { LogReader } from '../logs/log-reader.ts';
import { openLog } from '../logs/open-log.ts';
import { summaries } from '../summaries.ts';
import {
  dataOption,
  folderOf,
  instantArgument,
  integerArgument,
  type OutputOptions,
  print,
} from './options.ts';
import { isOutputOpen } from './output-state.ts';
import { printableLine } from './printable.ts';
import { type FoundRequest, MergedLogs } from './requests/merged-logs.ts';
import { localRequestLog } from './requests/open-logs.ts';

interface Options extends OutputOptions, LogFilter {
  readonly follow?: boolean;
  readonly lines?: number;
}

const followMs = 250;
const linesDefault = 50;
const batchLines = 500;
const structured = ['level', 'since', 'until', 'component', 'device'] as const;

export function logsCommand(): Command {
  const about =
    'start has the output of the last two starts, and crashes; refusals has the reasons for refused S3 and Swift requests; the others are plain text';
  const command = new Command('logs')
    .summary(summaries.logs)
    .description("print the end of this machine's log, including its rotated part")
    .addArgument(
      new Argument('[log]', about)
        .choices(['pileus', 'refusals', 'start', 'patroni', 'etcd'])
        .default('pileus'),
    )
    .option('-f, --follow', 'wait for further lines')
    .option(
      '-n, --lines <n>',
      `only the last lines that match (default: ${linesDefault}, or all with --since)`,
      integerArgument(0, 1e9),
    )
    .addOption(
      new Option('--level <level>', 'only this level and above').choices(Object.keys(levels)),
    )
    .option('--since <time>', 'a date, or 90s, 10m, 2h, 1d ago', instantArgument)
    .option('--until <time>', 'as --since', instantArgument)
    .option('--component <name>', 'such as storage, replicator, gateway, s3, volume or main')
    .option('--device <name>', 'only lines about this device, such as d2')
    .option('--grep <text>', 'only lines with this text, in any case')
    .addOption(dataOption())
    .option('--json', 'print each line as a JSON object');
  return command.action(async (name: string, options: Options) => {
    const unfit = structured.find(
      (key) => !['pileus', 'refusals'].includes(name) && options[key] !== undefined,
    );
    if (unfit !== undefined) command.error(`error: ${name} is plain text, and has no --${unfit}`);
    const reader = openLog(folderOf(options), name);
    if (reader.isEmpty && !fs.existsSync(folderOf(options).path('log'))) {
      const message = `There is no log in ${folderOf(options).root}. Specify the cloud's data folder with --data`;
      throw new Failure('missing', 'no-log', message);
    }
    await (name === 'refusals' ? printRefusals : printLog)(reader, options).finally(() =>
      reader.close(),
    );
    if (name === 'pileus') noteFailedStart(folderOf(options));
  });
}

async function printLog(reader: LogReader, options: Options): Promise<void> {
  const { follow = false, since, lines = since === undefined ? linesDefault : undefined } = options;
  const components = new Set<string>();
  const matches = (entry: LogEntry) => {
    components.add(componentOf(entry));
    return matchesFilter(entry, options);
  };
  if (lines !== undefined) reader.seekLast(lines, (line) => matches(parseEntry(line)));
  let count = 0;
  do {
    for (const line of reader.read()) {
      const entry = parseEntry(line);
      if (!matches(entry)) continue;
      print(options.json === true ? JSON.stringify(entry) : renderEntry(entry));
      // A closed pipe is noticed only between turns of the event loop.
      if (++count % batchLines === 0) await yieldTurn();
      if (!isOutputOpen()) return;
    }
    if (follow) await sleep(followMs);
  } while (follow && isOutputOpen());
  if (count > 0 || lines === 0) return;
  const known =
    options.component === undefined ? '' : ` The log has: ${[...components].join(', ')}.`;
  process.stderr.write(`${printableLine(`No line matches.${known}`)}\n`);
}

/** Refusals are in the request log. `former` reads the file that releases before 0.7 wrote. */
async function printRefusals(former: LogReader, options: Options): Promise<void> {
  const { follow = false, since, lines = since === undefined ? linesDefault : undefined } = options;
  const logs = new MergedLogs(localRequestLog(folderOf(options)), { refused: true });
  let count = 0;
  const show = (entry: LogEntry) => {
    count += 1;
    print(options.json === true ? JSON.stringify(entry) : renderEntry(entry));
  };
  let kept = lines;
  const last: LogEntry[] = [];
  const take = (entry: LogEntry) => {
    if (!matchesFilter(entry, options)) return;
    if (kept === undefined) show(entry);
    else if (last.push(entry) > kept) last.shift();
  };
  for (const line of former.read()) take(parseEntry(line));
  do {
    for await (const found of logs.onward()) found.map(entryOf).forEach(take);
    last.splice(0).forEach(show);
    kept = undefined;
    if (follow) await sleep(followMs);
  } while (follow && isOutputOpen());
  if (count === 0 && lines !== 0) process.stderr.write('No line matches.\n');
}

function entryOf({ time, id, method, path, address, refusal, reason, status }: FoundRequest) {
  const fields = { request_id: id, method, path, address, ...refusal, reason, status };
  return { level: levels.info, time, ...fields, msg: 'request refused' };
}

/** A start can fail before it logs anything. */
function noteFailedStart(folder: DataFolder): void {
  const failure = lastStartFailure(folder.path('log', 'start.log'));
  if (failure === undefined || findRunningPid(folder) !== undefined) return;
  const note = `The last start failed (see \`pileus logs start\`): ${failure}`;
  process.stderr.write(`${printableLine(runnable(note))}\n`);
}
