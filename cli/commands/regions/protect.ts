/** `pileus region protect`: restores the copies that buckets and volumes lost with a region. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { commandName } from '#common/system/environment';
import type { Replacement } from '#replicator/regions/protection/protection-interfaces';
import type {
  ProtectionOutcome,
  RegionProtection,
  UnderReplicatedLine,
  UnderReplicatedSummary,
} from '#replicator/regions/protection/protection-status';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { progressLine, step } from '../../progress.ts';
import { cloudCommand, folderOf, type OutputOptions, print, repeated } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';

interface Options extends OutputOptions {
  readonly replace?: readonly Replacement[];
  readonly without?: readonly string[];
  readonly list?: boolean;
}

const pageRows = 1_000;
const allProtected = 'Every bucket and volume has the copies that it asked for.';

export const protectCommand = (): Command =>
  cloudCommand(
    'protect',
    'restore the copies that buckets and volumes lost with a region, and wait until they are complete',
  )
    .option(
      '--replace <lost=new>',
      'the joined region that takes the place of a removed one, also in policies and volume types (repeatable; default: the one of the same name)',
      replacementArgument,
    )
    .option(
      '--without <lost>',
      'let buckets and policies stop asking for a copy in this removed region (repeatable)',
      repeated,
    )
    .addOption(
      new Option(
        '--list',
        "only list this region's buckets and volumes that have fewer copies than they asked for",
      ).conflicts(['replace', 'without']),
    )
    .action((options: Options) => (options.list === true ? list(options) : protect(options)));

async function list(options: Options): Promise<void> {
  const all: UnderReplicatedLine[] = [];
  for (const kind of ['bucket', 'volume'])
    for (let after: string | undefined; ; after = all.at(-1)?.name) {
      const args = { kind, after, limit: pageRows };
      const page = await call(folderOf(options), 'region-under-replicated', args);
      all.push(...page);
      if (page.length < pageRows) break;
    }
  print(options.json === true ? all : all.length === 0 ? allProtected : runnable(renderLines(all)));
}

async function protect(options: Options): Promise<void> {
  const { replace, without } = options;
  const line = progressLine();
  const next = (resumes: boolean) =>
    call(folderOf(options), 'region-protect', { replace, without, resumes });
  let outcome: ProtectionOutcome;
  try {
    for (outcome = await next(false); outcome.state === 'restoring'; outcome = await next(true))
      line.show(step(renderProgress(outcome.regions)));
  } finally {
    line.end();
  }
  const left = outcome.regions.filter(({ state }) => state !== 'protected');
  print(
    options.json === true ? outcome : runnable(left.map(renderLeft).join('\n\n')) || allProtected,
  );
  if (left.length > 0) process.exitCode = 1;
}

function renderProgress(regions: readonly RegionProtection[]): string {
  const busy = regions.filter(({ buckets, volumes }) => buckets + volumes > 0);
  const failing = regions.flatMap(({ resources }) => resources).find(({ error }) => error);
  const counts = busy.map((region) => `${renderCounts(region)} of ${region.region}`).join(', ');
  return printableLine(`copying ${counts}${failing ? ` (${failing.name}: ${failing.error})` : ''}`);
}

const renderLeft = (left: RegionProtection): string =>
  left.error === null
    ? `In region ${left.region}: ${renderUnderReplicated(left).join('\n')}`
    : `Region ${left.region} was not checked: ${left.error}. Repeat the command afterwards.`;

/** Empty if no resource is under-replicated. */
export function renderUnderReplicated(summary: UnderReplicatedSummary | undefined): string[] {
  if (summary === undefined || summary.resources.length === 0) return [];
  const { buckets, volumes, resources, remedy } = summary;
  return [
    `Fewer copies than asked for: ${renderCounts(summary)}`,
    ...renderLines(resources).split('\n'),
    ...(buckets + volumes > resources.length
      ? [`For all: ${commandName} region protect --list`]
      : []),
    `Remedy: ${remedy}`,
  ];
}

function renderCounts({ buckets, volumes }: UnderReplicatedSummary): string {
  const count = (number: number, kind: string) =>
    number === 0 ? [] : [`${number} ${kind}${number === 1 ? '' : 's'}`];
  return [...count(buckets, 'bucket'), ...count(volumes, 'volume')].join(' and ');
}

const renderLines = (lines: readonly UnderReplicatedLine[]): string =>
  renderTable(
    ['kind', 'name', 'policy', 'missing', 'state'],
    lines.map(({ kind, name, policy, missing, restoring, segments_of, error }) => [
      kind,
      name,
      policy,
      missing.join() || 'any region',
      [
        restoring ? 'copying' : 'no copy',
        segments_of && `has segments or versions of ${segments_of}`,
        error,
      ]
        .filter(Boolean)
        .join('; '),
    ]),
  );

function replacementArgument(text: string, before: readonly Replacement[] = []): Replacement[] {
  const [, lost, by] = /^([^=]+)=([^=]+)$/.exec(text) ?? [];
  if (lost !== undefined && by !== undefined) return [...before, { lost, by }];
  throw new InvalidArgumentError('expected LOST=NEW, such as paris=lyon.');
}
