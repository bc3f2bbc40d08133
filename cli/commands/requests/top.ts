/** `pileus top`: who uses S3 and Swift now. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import type { CloudRates } from '#core/control/calls/request-call-table';
import type { RateGroup, RateRow } from '#proxy/request-log/rates';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, integerArgument, type OutputOptions, print } from '../options.ts';
import { isOutputOpen } from '../output-state.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { renderMs } from './request-text.ts';

const groups: readonly RateGroup[] = ['project', 'bucket', 'key'];

const orders = {
  requests: (row: RateRow) => row.requests_per_second,
  bytes: (row: RateRow) => row.received_bytes_per_second + row.sent_bytes_per_second,
  errors: (row: RateRow) => row.client_errors_per_second + row.server_errors_per_second,
  latency: (row: RateRow) => row.latency_mean_ms,
};

export interface TopView {
  readonly by?: RateGroup;
  readonly sort: keyof typeof orders;
  readonly lines?: number;
}

interface Options extends OutputOptions, TopView {
  readonly once?: boolean;
}

const refreshMs = 2_000;
const clearScreen = '\x1b[H\x1b[2J';

export function topCommand(): Command {
  const about = 'show the S3 and Swift load of the last seconds by project, bucket and key';
  return cloudCommand('top', about)
    .addOption(new Option('--by <group>', 'only this table').choices(groups))
    .addOption(
      new Option('--sort <order>', 'what comes first')
        .choices(Object.keys(orders))
        .default('requests'),
    )
    .option(
      '-n, --lines <n>',
      'rows in a table (default: 5, or 20 with --by)',
      integerArgument(1, 100),
    )
    .option('--once', 'print once; the default with --json, or without a terminal')
    .action(async (options: Options) => {
      const isLive = options.once !== true && options.json !== true && process.stdout.isTTY;
      do {
        const rates = await call(folderOf(options), 'request-stats');
        if (isLive) process.stdout.write(clearScreen);
        print(options.json === true ? rates : renderRates(rates, options));
        if (isLive) await sleep(refreshMs);
      } while (isLive && isOutputOpen());
    });
}

export function renderRates(rates: CloudRates, view: TopView): string {
  const { by, sort, lines = by === undefined ? 5 : 20 } = view;
  const { total, span_seconds, is_sampled } = rates;
  const [requests, received, sent] = figuresOf(total);
  const summary =
    total.requests_per_second === 0
      ? `No request has ended in the last ${span_seconds} seconds.`
      : `Last ${span_seconds} seconds${is_sampled ? ', from a sample' : ''}: ${requests} requests/s, ${received}/s in, ${sent}/s out`;
  const silent = rates.silent.map(({ machine, reason }) =>
    printableLine(`The requests to ${machine} are missing: ${reason}`),
  );
  const tables = (by === undefined ? groups : [by]).flatMap((group) => {
    const rows = rates[group].toSorted((one, other) => orders[sort](other) - orders[sort](one));
    const cells = rows.slice(0, lines).map((row) => [...namesOf[group](row), ...figuresOf(row)]);
    return rows.length === 0 ? [] : [renderTable([...nameHeadings[group], ...headings], cells)];
  });
  return [[summary, ...silent].join('\n'), ...tables].join('\n\n');
}

const nameHeadings = {
  project: ['project'],
  bucket: ['bucket', 'project'],
  key: ['key', 'user', 'project'],
};

const namesOf: Readonly<Record<RateGroup, (row: RateRow) => string[]>> = {
  project: ({ name }) => [name || '(anonymous)'],
  bucket: ({ name, project }) => [name || '(none)', project || '-'],
  key: ({ name, user, project }) => [name || '(none)', user || '-', project || '-'],
};

const headings = ['requests/s', 'in/s', 'out/s', '4xx/s', '5xx/s', 'latency', 'slowest', 'queue'];

const renderRate = (rate: number) => rate.toFixed(rate === 0 || rate >= 100 ? 0 : 1);

const figuresOf = (row: RateRow): string[] => [
  renderRate(row.requests_per_second),
  ...[row.received_bytes_per_second, row.sent_bytes_per_second].map(Math.round).map(renderBytes),
  ...[row.client_errors_per_second, row.server_errors_per_second].map(renderRate),
  ...[row.latency_mean_ms, row.latency_max_ms, row.queue_mean_ms].map(renderMs),
];
