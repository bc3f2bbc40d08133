/** `pileus container import …`: migrates a bucket from S3 or Swift while it is in use. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import { commandName } from '#common/system/environment';
import type { ImportStatus } from '#objects';
import { call } from '#server/operator/client';
import { waitFor } from '../../wait.ts';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  sizeArgument,
} from '../options.ts';
import { printableLine } from '../printable.ts';

interface Options extends OutputOptions {
  readonly wait?: boolean;
}

interface StartOptions extends Options {
  readonly from: { readonly source: string; readonly bucket: string | undefined };
  readonly bandwidth?: number;
  readonly follow?: boolean;
  readonly again?: boolean;
}

type ContainerPath = Pick<ImportStatus, 'account' | 'container'>;

const pollMs = 1_000;
const projectAbout = "the project's name or ID, or its account (AUTH_…)";
const containerAbout = 'the container, or bucket, in Pileus';
const rateAbout = 'bytes per second of the background copy, such as 50MiB; 0 for no limit';

const rateArgument = (text: string) => (text === '0' ? 0 : sizeArgument(text.replace(/\/s$/, '')));
const waitOption = () =>
  new Option('--wait', 'show progress until the import ends; exit 1 unless it completes');
const ofContainer = (name: string, about: string) =>
  cloudCommand(name, about)
    .argument('<project>', projectAbout)
    .argument('<container>', containerAbout);

export function importCommand(): Command {
  const start = ofContainer(
    'start',
    'start an import, and create the container if needed (default)',
  )
    .requiredOption(
      '--from <source[:bucket]>',
      'a source in import-sources.yaml, and its bucket if the name differs',
      sourceArgument,
    )
    .option('--bandwidth <size>', rateAbout, rateArgument)
    .option('--follow', "keep picking up the source's changes until `finish`")
    .option('--again', 'import into a container whose earlier import has ended')
    .addOption(waitOption())
    .action(async (project: string, container: string, options: StartOptions) => {
      const {
        from: { source, bucket = container },
        bandwidth: bytesPerSecond,
        follow: follows,
        again,
      } = options;
      const account = await call(folderOf(options), 'user-account', { project });
      const request = { account, container, source, bucket, bytesPerSecond, follows, again };
      await report(await call(folderOf(options), 'import-start', request), options);
      if (!options.json && !options.wait)
        print(
          `Clients can use the container now. For progress, run: ${commandName} container import status`,
        );
    });
  return groupCommand('import', 'migrate a bucket from an S3 or Swift store while clients use it', [
    cloudCommand('status', 'show the progress of imports')
      .argument('[project]', projectAbout)
      .argument('[container]', containerAbout)
      .addOption(waitOption())
      .action(
        async (project: string | undefined, container: string | undefined, options: Options) => {
          const account = project && (await accountOf(project, options));
          const all =
            account && container
              ? await withSegments({ account, container }, options)
              : await call(folderOf(options), 'import-list', {});
          await report(
            all.filter((status) => !account || status.account === account),
            options,
          );
        },
      ),
    ofContainer('limit', "change an import's bandwidth limit")
      .argument('<size>', rateAbout, rateArgument)
      .action(
        async (project: string, container: string, bytesPerSecond: number, options: Options) => {
          const request = { account: await accountOf(project, options), container };
          await change(request, options, (one) =>
            call(folderOf(options), 'import-change', { ...one, bytesPerSecond }),
          );
        },
      ),
    ofContainer('finish', 'let an import that follows its source complete')
      .addOption(waitOption())
      .action(async (project: string, container: string, options: Options) => {
        const request = { account: await accountOf(project, options), container };
        await change(request, options, (one) =>
          call(folderOf(options), 'import-change', { ...one, follows: false }),
        );
      }),
    ofContainer(
      'cancel',
      'stop an import; objects that were not copied are no longer served',
    ).action(async (project: string, container: string, options: Options) => {
      const request = { account: await accountOf(project, options), container };
      await change(request, options, (one) => call(folderOf(options), 'import-cancel', one));
    }),
  ]).addCommand(start.exitOverride(), { isDefault: true });
}

function sourceArgument(text: string): StartOptions['from'] {
  const [, source, bucket] = /^([\w.-]+)(?::([^/]+))?$/.exec(text) ?? [];
  if (source !== undefined) return { source, bucket };
  throw new InvalidArgumentError(
    'Expected SOURCE or SOURCE:BUCKET. Addresses and credentials belong in import-sources.yaml in the data folder.',
  );
}

const accountOf = async (project: string, options: Options): Promise<string> =>
  project.startsWith('AUTH_')
    ? project
    : await call(folderOf(options), 'user-account', { project });

/** Includes the imports of Swift segment containers, which its large objects depend on. */
async function withSegments(path: ContainerPath, options: Options): Promise<ImportStatus[]> {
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
  path: ContainerPath,
  options: Options,
  apply: (one: ContainerPath) => Promise<ImportStatus>,
): Promise<void> {
  const all: ImportStatus[] = [];
  for (const status of await withSegments(path, options)) {
    const { account, container, state } = status;
    all.push(state === 'active' ? await apply({ account, container }) : status);
  }
  await report(all, options);
}

async function report(statuses: readonly ImportStatus[], options: Options): Promise<void> {
  const all: ImportStatus[] = [];
  for (const status of statuses) all.push(options.wait ? await follow(status, options) : status);
  print(options.json ? all : all.map(renderImport).join('\n') || 'No imports.');
  if (options.wait && all.some(({ state }) => state !== 'completed')) process.exitCode = 1;
}

/** Also returns once two passes in a row have failed keys, because those need the operator. */
function follow(first: ImportStatus, options: Options): Promise<ImportStatus> {
  const { account, container } = first;
  let [polls, shown] = [0, ''];
  return waitFor(pollMs, async () => {
    const status =
      polls === 0 ? first : await call(folderOf(options), 'import-show', { account, container });
    const keepsFailing = status.failedPasses >= 2 && status.failedPasses !== first.failedPasses;
    if (status.state !== 'active' || keepsFailing) return status;
    const text = renderImport(status);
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
    if (status.follows) lines.push('following the source until `container import finish`');
    if (status.error !== '') lines.push(`stalled: ${status.error}`);
    const { failed, failures } = pass.failed > 0 ? pass : lastPass;
    if (failed > 0) lines.push(`${failed} keys failed, and will be retried:`);
    lines.push(...failures.map(({ name, reason }) => `  ${name}: ${reason}`));
  }
  return [`${account}/${container} from ${source}:${bucket}`, ...lines]
    .map(printableLine)
    .join('\n  ');
}
