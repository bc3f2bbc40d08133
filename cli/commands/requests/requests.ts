/** `pileus requests`: searches the request logs of all members. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { Failure, isFailure } from '#common/failure';
import { addressMatcher } from '#proxy/request-log/addresses';
import { keyDigest, type RequestFilter } from '#proxy/request-log/filter';
import { runnable } from '../../hints.ts';
import {
  cloudCommand,
  durationArgument,
  folderOf,
  instantArgument,
  integerArgument,
  type OutputOptions,
  print,
} from '../options.ts';
import { isOutputOpen } from '../output-state.ts';
import { printableLine } from '../printable.ts';
import { tablePrinter } from '../table.ts';
import { type FoundRequest, MergedLogs } from './merged-logs.ts';
import { openRequestLogs } from './open-logs.ts';
import { renderCoverage, renderRequest, requestHeadings, rowsOf } from './request-text.ts';

interface Options extends OutputOptions, RequestFilter {
  readonly slower?: number;
  readonly since?: number;
  readonly until?: number;
  readonly lines?: number;
  readonly follow?: boolean;
}

const linesDefault = 50;
const followMs = 1_000;

const examples = `
Examples:
  pileus requests --id 4442587FB7D0A2F9
  pileus requests --key ACCESS_KEY --since 7d
  pileus requests --slower 1s --follow`;

function statusArgument(text: string): string {
  if (/^[1-5](\d\d|xx)$/i.test(text)) return text;
  throw new InvalidArgumentError('Give a status such as 403, or a class such as 5xx.');
}

function addressArgument(text: string): string {
  try {
    addressMatcher(text);
    return text;
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    throw new InvalidArgumentError('Give an IP address, or a network such as 10.0.0.0/8.');
  }
}

export function requestsCommand(): Command {
  return cloudCommand('requests', 'search the S3 and Swift requests of all members, oldest first')
    .addOption(new Option('--id <id>', 'all about the request with this ID').conflicts('follow'))
    .option('--key <access-key>', 'only this key, with its presigned links and sessions')
    .option('--user <name>', 'only this user, by name or ID')
    .option('--project <name>', 'only callers of this project, by name or ID')
    .option('--bucket <name>', 'only this bucket or container')
    .option('--prefix <text>', 'only objects whose names start with this')
    .option(
      '--action <name>',
      'only this operation, such as DeleteObject; DeleteObjectVersion finds destroyed versions',
    )
    .option(
      '--address <address>',
      'only this IP address, or network such as 10.0.0.0/8',
      addressArgument,
    )
    .option('--status <status>', 'only this status, such as 403 or 5xx', statusArgument)
    .option('--refused', 'only requests that were refused access')
    .option(
      '--slower <duration>',
      'only requests that took this long, such as 500ms',
      durationArgument,
    )
    .option('--since <time>', 'a date, or 90s, 10m, 2h, 7d ago', instantArgument)
    .option('--until <time>', 'as --since', instantArgument)
    .option(
      '-n, --lines <n>',
      `only the last requests that match (default: ${linesDefault}, or all with --since)`,
      integerArgument(0, 100_000),
    )
    .option('-f, --follow', 'wait for further requests')
    .addHelpText('after', examples)
    .action(listRequests);
}

async function listRequests(options: Options): Promise<void> {
  const { data, json, follow, slower, since, until, lines: given, ...wanted } = options;
  const [slowerMs, sinceMs, untilMs] = [slower, since, until].map(
    (ms) => ms && Math.max(0, Math.round(ms)),
  );
  const filter = { ...wanted, slowerMs, sinceMs, untilMs };
  const logs = new MergedLogs(
    await openRequestLogs(folderOf({ data }), filter.key !== undefined),
    filter,
  );
  const lines = given ?? (since === undefined || filter.id ? linesDefault : undefined);
  const show = printerOf(options);
  let count = 0;
  const showAll = async (lists: AsyncIterable<FoundRequest[]> | FoundRequest[][]) => {
    for await (const found of lists) {
      count += found.length;
      if (found.length > 0) show(found);
      if (!isOutputOpen()) return;
    }
  };
  await showAll(lines === undefined ? logs.onward() : [await logs.last(lines)]);
  const notes = renderCoverage(logs.sources);
  if (count === 0 && filter.id === undefined && follow !== true)
    notes.unshift('No request matches.');
  else if (count === linesDefault && lines === linesDefault && given === undefined)
    notes.unshift(`These are the last ${count} matches. --since lists all from a time on.`);
  tell(notes);
  if (count === 0 && filter.id !== undefined) {
    const message = `No request ${filter.id} is logged. Give the x-amz-request-id or X-Trans-Id of its response, once it has ended`;
    throw new Failure('missing', 'request-missing', message);
  }
  const silent = logs.sources.find(({ machine, failure }) => failure && /^region /.test(machine));
  if (silent !== undefined && follow !== true) {
    const message = `The list is incomplete, because ${silent.machine} did not answer. Repeat the command when the link has returned`;
    throw new Failure('unreachable', 'region-unreachable', message);
  }
  while (follow === true && isOutputOpen()) {
    const answering = logs.sources.filter(({ failure }) => failure === undefined);
    await sleep(followMs);
    await logs.addNewMachines();
    await showAll(logs.onward());
    tell(renderCoverage(answering.filter(({ failure }) => failure !== undefined)));
  }
}

/** On standard error, so that JSON output stays whole. */
export function tell(lines: readonly string[]): void {
  for (const line of lines) process.stderr.write(`${printableLine(runnable(line))}\n`);
}

function printerOf({ json, id, key }: Options): (found: readonly FoundRequest[]) => void {
  const printRows = tablePrinter(requestHeadings);
  const digest = key === undefined ? undefined : keyDigest(key);
  return (found) => {
    const named = found.map((one) => (key && one.key === digest ? { ...one, key } : one));
    if (json === true) print(named.map((one) => JSON.stringify(one)).join('\n'));
    else if (id !== undefined) print(named.map(renderRequest).join('\n\n'));
    else printRows(named.flatMap(rowsOf));
  };
}
