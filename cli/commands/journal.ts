/** `pileus events` and `pileus audit`: the event and audit logs of a running cloud. */

import { setTimeout as sleep } from 'node:timers/promises';
import { Command, Option } from 'commander';
import type { AuditSummary, EventSummary } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import {
  dataOption,
  folderOf,
  instantArgument,
  integerArgument,
  jsonOption,
  type OutputOptions,
  print,
} from './options.ts';
import { isOutputOpen } from './output-state.ts';
import { printable } from './printable.ts';
import { renderTable, tablePrinter } from './table.ts';

interface EventsOptions extends OutputOptions {
  readonly type?: string;
  readonly after?: string;
  readonly follow?: boolean;
  readonly limit: number;
}

const followMs = 500;

export function eventsCommand(): Command {
  return new Command('events')
    .description('list resource events, oldest first')
    .option('--type <type>', 'an event type, or a prefix that ends with a dot: image.')
    .option('--after <cursor>', 'only events after this cursor')
    .option('--limit <n>', 'maximum number of entries', integerArgument(1, 1_000), 100)
    .option('--follow', 'wait for further events')
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async ({ data, json, follow, ...args }: EventsOptions) => {
      const folder = folderOf({ data });
      let { after } = args;
      if (follow === true && after === undefined) after = (await call(folder, 'event-end')).cursor;
      const printRows = tablePrinter(['when', 'type', 'name', 'resource', 'project', 'details']);
      while (isOutputOpen()) {
        const request = after === undefined ? args : { ...args, after };
        const page = await call(folder, 'event-list', request);
        if (json === true) for (const event of page.events) print(JSON.stringify(event));
        else printRows(page.events.map(cellsOf));
        after = page.cursor;
        if (follow !== true) return;
        if (page.events.length === 0) await sleep(followMs);
      }
    });
}

function cellsOf({ at, type, resource_id, project_id, payload }: EventSummary) {
  const { name = '-', ...rest } = payload ?? {};
  const details = Object.entries(rest).map((pair) => pair.join('='));
  return [at, type, String(name), resource_id ?? '-', project_id ?? '-', details.join(' ')];
}

interface AuditOptions extends OutputOptions {
  readonly user?: string;
  readonly project?: string;
  readonly resource?: string;
  readonly service?: string;
  readonly action?: string;
  readonly since?: number;
  readonly failed?: boolean;
  readonly follow?: boolean;
  readonly after?: number;
  readonly limit: number;
}

export function auditCommand(): Command {
  return new Command('audit')
    .description('list the audit log, newest first')
    .option('--user <name>', 'only this user, by name or ID')
    .option('--project <name>', 'only in this project, by name or ID')
    .option('--resource <name>', 'only this resource, by name or ID')
    .option('--service <name>', 'only this service: s3, swift, iam, sts, cli, identity, volume …')
    .option(
      '--action <name>',
      'only this action, such as s3:PutBucketPolicy or identity:create_user',
    )
    .option('--since <time>', 'only entries since a date, or within -2h', instantArgument)
    .option('--failed', 'only denied or failed requests')
    .option('--follow', 'print new entries as they arrive, oldest first')
    .addOption(
      new Option('--after <cursor>', 'follow from the cursor of an entry of --follow --json')
        .argParser(integerArgument(0, Number.MAX_SAFE_INTEGER))
        .implies({ follow: true }),
    )
    .option('--limit <n>', 'maximum number of entries', integerArgument(1, 1_000), 100)
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async ({ data, json, since, follow, after, ...filter }: AuditOptions) => {
      const args =
        since === undefined ? filter : { ...filter, since: new Date(since).toISOString() };
      const folder = folderOf({ data });
      if (follow !== true) {
        const records = await call(folder, 'audit-list', args);
        return print(json === true ? records : renderTable(auditColumns, auditRows(records)));
      }
      const printRows = tablePrinter(auditColumns);
      for (let cursor = after; isOutputOpen();) {
        const page = await call(folder, 'audit-feed-list', { ...args, after: cursor });
        if (json === true) for (const record of page.records) print(JSON.stringify(record));
        else printRows(auditRows(page.records));
        cursor = page.cursor;
        if (page.records.length < args.limit) await sleep(followMs);
      }
    });
}

const auditColumns = ['when', 'user', 'project', 'action', 'resource', 'status', 'from', 'details'];

function auditRows(records: readonly AuditSummary[]) {
  return printable(records).map((line) => [
    line.at,
    line.user_name ?? line.user_id ?? '-',
    line.project_name ?? line.project_id ?? '-',
    line.description ?? line.action,
    line.resource_name ?? line.resource_id ?? '-',
    String(line.status),
    line.address,
    Object.entries(line.details ?? {})
      .map((pair) => printable(pair).join('='))
      .join(' '),
  ]);
}
