/** `pileus quota …`: what a project may store and run. */
import { type Command, InvalidArgumentError } from 'commander';
import type { Cursor, ProjectQuotas, RateLimits } from '#core/control/calls/storage-call-table';
import { call } from '#server/operator/client';
import { summaries } from '../../summaries.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { printPages, renderTable } from '../table.ts';
import { bytesLimit, countLimit, rateLimit, renderLimit, renderUsage } from './limits.ts';

/** Null returns to the default. */
type Limits = Readonly<Record<string, number | null>>;

/** The resources that have an option, by the option's key. */
export const resources = {
  objectBytes: 'object.bytes',
  objects: 'object.count',
  requests: 'object.requests_per_second',
  bandwidth: 'object.bytes_per_second',
  volumeBytes: 'volume.gigabytes',
  volumes: 'volume.volumes',
  servers: 'compute.instances',
  cores: 'compute.cores',
} as const;

type SetOptions = OutputOptions & { readonly limit?: Limits; readonly bucket?: string } & {
  readonly [Key in keyof typeof resources]?: number | 'default';
};

const gib = 1024 ** 3;
const projectAbout = 'name or id';

export function quotaCommand(): Command {
  const list = cloudCommand('list', 'list all projects, with their usage and quotas').action(
    (options: OutputOptions) =>
      printPages(options, {
        read: (after?: Cursor) => call(folderOf(options), 'quota-list', { after }),
        headings: ['project', 'object size', 'objects', 'volume size', 'volumes', 'id'],
        cellsOf,
      }),
  );
  const show = cloudCommand('show', 'show every quota of a project')
    .argument('<project>', projectAbout)
    .action(async (name: string, options: OutputOptions) => {
      const project = await call(folderOf(options), 'quota-show', { name });
      print(options.json === true ? project : renderQuotas(project));
    });
  const commands = [list, show, setCommand()];
  return groupCommand('quota', summaries.quota, commands).addHelpText(
    'after',
    '\nExamples:\n  pileus quota set research --object-bytes 100GiB --volume-bytes 200GiB\n  pileus quota set research --requests 500 --bandwidth 50MiB\n  pileus quota set research --bucket downloads --bandwidth 10MiB\n\nTo limit what one bucket stores, see `pileus bucket quota --help`.',
  );
}

const orDefault = (parse: (text: string) => number) => (text: string) =>
  text === 'default' ? text : parse(text);

function setCommand(): Command {
  const count = orDefault(countLimit);
  const command = cloudCommand('set', 'set limits; each can also be none or default')
    .argument('<project>', projectAbout)
    .option('--object-bytes <size>', 'size of all buckets, such as 100GiB', orDefault(bytesLimit))
    .option('--objects <n>', 'objects and versions in all buckets', count)
    .option('--requests <n>', 'S3 and Swift requests a second', count)
    .option(
      '--bandwidth <size>',
      'bytes a second, uploads and downloads together',
      orDefault(rateLimit),
    )
    .option('--bucket <bucket>', 'set --requests and --bandwidth for this bucket of the project')
    .option('--volume-bytes <size>', 'size of all volumes and snapshots', orDefault(gibLimit))
    .option('--volumes <n>', 'number of volumes', count)
    .option('--servers <n>', 'number of servers', count)
    .option('--cores <n>', 'vCPUs of all servers', count)
    .option('--limit <name=n>', 'any quota that `show` lists (repeatable)', limitArgument);
  return command.action(async (name: string, options: SetOptions) => {
    const { bucket } = options;
    const limits = { ...options.limit };
    for (const [key, resource] of Object.entries(resources)) {
      const limit: unknown = Reflect.get(options, key);
      if (limit !== undefined) limits[resource] = typeof limit === 'number' ? limit : null;
    }
    const changed = Object.keys(limits);
    if (changed.length === 0) command.error('error: give a limit, such as --object-bytes 100GiB');
    const project = await call(folderOf(options), 'quota-set', { name, bucket, limits });
    const shown = changed.map((resource) => rowName(resource, bucket));
    print(options.json === true ? project : renderQuotas(project, shown, bucket));
  });
}

export function gibLimit(text: string): number {
  const bytes = bytesLimit(text);
  if (bytes < 0) return bytes;
  if (bytes % gib === 0) return bytes / gib;
  throw new InvalidArgumentError('expected a whole number of GiB, such as 200GiB.');
}

function limitArgument(text: string, before: Limits = {}): Limits {
  const [, resource, value] = /^([^=]+)=(.+)$/.exec(text) ?? [];
  if (resource === undefined || value === undefined)
    throw new InvalidArgumentError('expected NAME=N, such as volume.snapshots=20.');
  const ofBytes = resource === resources.bandwidth ? rateLimit : bytesLimit;
  const parse = unitOf(resource) === 'bytes' ? ofBytes : countLimit;
  return { ...before, [resource]: value === 'default' ? null : parse(value) };
}

const unitOf = (resource: string) =>
  resource === resources.objectBytes || resource === resources.bandwidth ? 'bytes' : 'count';

function cellsOf({ project, project_id, quotas }: ProjectQuotas): string[] {
  const cell = (resource: string, unit: 'bytes' | 'count', scale = 1) => {
    const quota = quotas[resource];
    if (quota === undefined) return '-';
    return renderUsage(quota.used * scale, quota.limit && quota.limit * scale, unit);
  };
  return [
    project,
    cell(resources.objectBytes, 'bytes'),
    cell(resources.objects, 'count'),
    cell(resources.volumeBytes, 'bytes', gib),
    cell(resources.volumes, 'count'),
    project_id,
  ];
}

const rowName = (resource: string, bucket: string | undefined): string =>
  bucket === undefined ? resource : `${resource} of bucket ${bucket}`;

const rateRows = (rates: RateLimits | undefined, bucket?: string): string[][] => [
  [
    rowName(resources.requests, bucket),
    '-',
    renderLimit(rates?.requests_per_second ?? null, 'count'),
  ],
  [
    rowName(resources.bandwidth, bucket),
    '-',
    renderLimit(rates?.bytes_per_second ?? null, 'bytes'),
  ],
];

/** Without `shown`, all rows. `bucket` gets rows even if it has no limit. */
function renderQuotas(
  { quotas, rates }: ProjectQuotas,
  shown?: readonly string[],
  bucket?: string,
) {
  const buckets = new Map(rates?.buckets.map((one) => [one.name, one]));
  const rows = [
    ...Object.entries(quotas).map(([resource, { used, limit }]) => [
      resource,
      ...[used, limit].map((amount) => renderLimit(amount, unitOf(resource))),
    ]),
    ...rateRows(rates),
    ...(bucket === undefined ? [...buckets.keys()] : [bucket]).flatMap((name) =>
      rateRows(buckets.get(name), name),
    ),
  ];
  const wanted = rows.filter(([name = '']) => shown?.includes(name) ?? true);
  return renderTable(['name', 'used', 'limit'], wanted);
}
