/** `pileus bucket import …`: migrates a bucket from S3 or Swift while it is in use. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import type { ImportStatus } from '#objects';
import { areCompanions } from '#replicator/foreign/migration/completion';
import { call } from '#server/operator/client';
import { giveSecretFiles } from '../../drop-root.ts';
import { runnable } from '../../hints.ts';
import { pollController } from '../../poll-controller.ts';
import { waitFor } from '../../wait.ts';
import { cloudCommand, folderOf, groupCommand, print, rateLimitArgument } from '../options.ts';
import { printableLine } from '../printable.ts';
import { accountOf, type BucketInput, byName, pathOf, withInput } from './naming.ts';

interface Options extends BucketInput {
  readonly wait?: boolean;
}

interface StartOptions extends Options {
  readonly from: { readonly source: string; readonly bucket: string | undefined };
  readonly bandwidth?: number;
  readonly follow?: boolean;
  readonly again?: boolean;
}

type ContainerPath = Pick<ImportStatus, 'account' | 'container'>;
type ReportOptions = Omit<Options, 'bucket'>;

const pollMs = 1_000;
const rateAbout = 'bytes per second of the background copy, such as 50MiB; 0 for no limit';

const waitOption = () =>
  new Option('--wait', 'show progress until the import ends; exit 1 unless it completes');

export function importCommand(): Command {
  const ofBucket = (name: string, about: string) => byName(cloudCommand(name, about));
  const start = ofBucket(
    'start',
    'start an import into the admin project, or --project; creates the bucket if needed (default)',
  )
    .requiredOption(
      '--from <source[:bucket]>',
      'a source in import-sources.yaml, and its bucket if the name differs',
      sourceArgument,
    )
    .option('--bandwidth <size>', rateAbout, rateLimitArgument)
    .option('--follow', "keep picking up the source's changes until `finish`")
    .option('--again', 'import into a bucket whose earlier import has ended')
    .addOption(waitOption())
    .action(withInput(startImport));
  return groupCommand('import', 'migrate a bucket from an S3 or Swift store while clients use it', [
    byName(cloudCommand('status', 'show the progress of imports'), 'optional')
      .addOption(waitOption())
      .action(withInput(showImports)),
    ofBucket('limit', "change an import's bandwidth limit")
      .argument('<size>', rateAbout, rateLimitArgument)
      .action(
        withInput((options: Options & { size: number }) =>
          change(options, (one) =>
            call(folderOf(options), 'import-change', { ...one, bytesPerSecond: options.size }),
          ),
        ),
      ),
    ofBucket('finish', 'let an import that follows its source complete')
      .addOption(waitOption())
      .action(
        withInput((options: Options) =>
          change(options, (one) =>
            call(folderOf(options), 'import-change', { ...one, follows: false }),
          ),
        ),
      ),
    ofBucket('cancel', 'stop an import; objects that were not copied are no longer served').action(
      withInput((options: Options) =>
        change(options, (one) => call(folderOf(options), 'import-cancel', one)),
      ),
    ),
  ]).addCommand(start.exitOverride(), { isDefault: true });
}

/** The name is not looked up in other projects: a tenant who took the name would get the data. */
async function startImport(options: StartOptions): Promise<void> {
  const folder = folderOf(options);
  giveSecretFiles(folder);
  const { bucket: container, bandwidth: bytesPerSecond, follow: follows, again } = options;
  const { source, bucket = container } = options.from;
  const project = options.project ?? (await call(folder, 'info')).admin.project;
  const account = await call(folder, 'user-account', { project });
  const request = { account, container, source, bucket, bytesPerSecond, follows, again };
  await report(await call(folder, 'import-start', request), options);
  if (!options.json && !options.wait)
    print(
      runnable('Clients can use the bucket now. For progress, run: pileus bucket import status'),
    );
}

async function showImports(options: ReportOptions & { bucket?: string }): Promise<void> {
  const { project, bucket } = options;
  if (bucket !== undefined)
    return await report(await withSegments(await pathOf({ ...options, bucket }), options), options);
  const account = project && (await accountOf(project, options));
  const all = await call(folderOf(options), 'import-list', {});
  const shown = all.filter((status) => !account || status.account === account);
  await report(shown, options);
}

function sourceArgument(text: string): StartOptions['from'] {
  const [, source, bucket] = /^([\w.-]+)(?::([^/]+))?$/.exec(text) ?? [];
  if (source !== undefined) return { source, bucket };
  throw new InvalidArgumentError(
    'Expected SOURCE or SOURCE:BUCKET. Addresses and credentials belong in import-sources.yaml in the data folder.',
  );
}

/** Includes the imports of Swift segment containers, which the bucket's large objects depend on. */
async function withSegments(path: ContainerPath, options: ReportOptions): Promise<ImportStatus[]> {
  const main = await call(folderOf(options), 'import-show', path);
  const names = [`${main.bucket}_segments`, `${main.bucket}+segments`];
  const segments = (await call(folderOf(options), 'import-list', {})).filter(
    ({ account, source, bucket }) =>
      account === main.account && source === main.source && names.includes(bucket),
  );
  return [main, ...segments];
}

/** An import that has ended is shown without a change. */
async function change(
  options: Options,
  apply: (one: ContainerPath) => Promise<ImportStatus>,
): Promise<void> {
  const all: ImportStatus[] = [];
  for (const status of await withSegments(await pathOf(options), options)) {
    const { account, container, state } = status;
    all.push(state === 'active' ? await apply({ account, container }) : status);
  }
  await report(all, options);
}

async function report(statuses: readonly ImportStatus[], options: ReportOptions): Promise<void> {
  const all: ImportStatus[] = [];
  for (const status of statuses) all.push(options.wait ? await follow(status, options) : status);
  print(options.json ? all : all.map(renderImport).join('\n') || 'No imports.');
  if (options.wait && all.some(({ state }) => state !== 'completed')) process.exitCode = 1;
}

/** Also returns once two passes in a row have failed keys, because those keys need the operator. */
function follow(first: ImportStatus, options: ReportOptions): Promise<ImportStatus> {
  const { account, container } = first;
  let [polls, shown] = [0, ''];
  const failedAtFirst = new Map<string, number>();
  const keepsFailing = ({ id, failedPasses }: ImportStatus) => {
    if (!failedAtFirst.has(id)) failedAtFirst.set(id, failedPasses);
    return failedPasses >= 2 && failedPasses !== failedAtFirst.get(id);
  };
  return waitFor(pollMs, async () => {
    const status =
      polls === 0
        ? first
        : await pollController(folderOf(options), 'import-show', { account, container });
    if (status.state !== 'active') return status;
    const others =
      status.verifiedUs === undefined ? [] : await pollController(folderOf(options), 'import-list');
    const companions = others.filter((one) => one.state === 'active' && areCompanions(one, status));
    const awaited = [status, ...companions];
    if (awaited.some(keepsFailing)) return status;
    const text = awaited.map(renderImport).join('\n');
    if (polls++ % 5 === 0 && text !== shown) {
      process.stderr.write(`${text}\n`);
      shown = text;
    }
    return undefined;
  });
}

function renderImport(status: ImportStatus): string {
  const { account, container, source, bucket, state, pass, lastPass, bytesPerSecond } = status;
  const transferred = `${renderBytes(status.transferredBytes)} transferred`;
  const lines: string[] = [];
  if (state === 'completed')
    lines.push(
      `completed: ${lastPass.objects} objects (${renderBytes(lastPass.bytes)}) compared, no differences; ${lastPass.superseded} changed or deleted in Pileus`,
    );
  else if (state === 'cancelled') lines.push(`cancelled while ${status.phase}, ${transferred}`);
  else {
    const amount =
      status.phase === 'counting'
        ? `${pass.objects} objects`
        : `${pass.objects} of ${lastPass.objects} objects, ${renderBytes(pass.bytes)} of ${renderBytes(lastPass.bytes)}; ${transferred}`;
    lines.push(
      `${status.phase}: ${amount}${bytesPerSecond > 0 ? `; limit ${renderBytes(bytesPerSecond)}/s` : ''}`,
    );
    if (status.phase === 'comparing')
      lines.push(`the last pass corrected ${lastPass.differences} differences`);
    if (status.verifiedUs !== undefined)
      lines.push('equal so far; waiting for a last pass, with any imports that end together');
    if (status.follows) lines.push('following the source until `bucket import finish`');
    if (status.error !== '') lines.push(`stalled: ${status.error}`);
    const { failed, failures } = pass.failed > 0 ? pass : lastPass;
    if (failed > 0) lines.push(`${failed} keys failed, and will be retried:`);
    lines.push(...failures.map(({ name, reason }) => `  ${name}: ${reason}`));
  }
  return [`${account}/${container} from ${source}:${bucket}`, ...lines]
    .map(printableLine)
    .join('\n  ');
}
