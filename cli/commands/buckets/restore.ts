/** `pileus bucket restore` and `undelete`. The server continues if the command is interrupted. */

import { type Command, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import { shellWord } from '#common/system/environment';
import type { RestorePreview, RestoreStatus } from '#proxy';
import { call } from '#server/operator/client';
import { isConfirmed } from '../../confirm.ts';
import { runnable } from '../../hints.ts';
import { pollController } from '../../poll-controller.ts';
import { progressLine } from '../../progress.ts';
import { waitFor } from '../../wait.ts';
import { cloudCommand, folderOf, instantArgument, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { type BucketInput, byName, withInput } from './naming.ts';

interface Input extends BucketInput {
  readonly prefix?: string;
  readonly at?: number;
  readonly since?: number;
  readonly yes?: boolean;
  readonly cancel?: boolean;
}

type Scope = { readonly mode: RestoreStatus['mode']; readonly atMs: number };
type Preview = Required<Omit<RestorePreview, 'next'>>;

const restoreHelp = `
It shows the changes first. The server makes them as new versions, so a second restore undoes them.
Without --at, it follows the running restore, or shows the last one.

Examples:
  pileus bucket restore documents --at -1d
  pileus bucket restore documents reports/ --at 2026-05-01T12:00:00Z --yes`;

const restoring = (name: string, about: string): Command =>
  byName(cloudCommand(name, about))
    .argument('[prefix]', 'only the keys that begin with this')
    .option('--yes', 'make the changes without asking');

export function restoreCommands(): Command[] {
  const cancel = new Option('--cancel', 'stop the running restore; finished changes stay');
  const restore = restoring('restore', 'return a versioned bucket, or a folder, to an earlier time')
    .option('--at <time>', 'a date, or a time ago such as -2h or -1d', instantArgument)
    .addOption(cancel.conflicts(['at', 'yes']))
    .addHelpText('after', restoreHelp);
  restore.action(
    withInput(async (input: Input) => {
      if (input.at !== undefined) return await start(input, { mode: 'revert', atMs: input.at });
      const name = input.cancel ? 'bucket-restore-cancel' : 'bucket-restore-show';
      const status = await call(folderOf(input), name, pathOf(input));
      if (status === null || input.prefix !== undefined || input.yes)
        return restore.error('error: give the time with --at, as in --at -1d');
      await follow(input, status);
    }),
  );
  const undelete = restoring('undelete', 'bring back deleted objects of a versioned bucket')
    .option('--since <time>', 'only those deleted after a date, or within -2h', instantArgument)
    .action(
      withInput((input: Input) => start(input, { mode: 'undelete', atMs: input.since ?? 0 })),
    );
  return [undelete, restore];
}

const pathOf = ({ bucket, project }: Input) => ({ container: bucket, project });
const sumOf = (counts: Readonly<Record<string, number>>) =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

async function start(input: Input, scope: Scope): Promise<void> {
  const request = { ...pathOf(input), ...scope, prefix: input.prefix ?? '' };
  const running = await call(folderOf(input), 'bucket-restore-show', pathOf(input));
  // The server joins an equal restore, and refuses any other restore.
  if (running?.state === 'running')
    return await follow(input, await call(folderOf(input), 'bucket-restore-start', request));
  const preview = await readPreview(input, request);
  const expected = sumOf(preview.counts);
  if (input.json !== true)
    print([renderPreview(preview, scope), ...unrestorableLines(preview)].join('\n'));
  if (
    expected > 0 &&
    (input.yes === true || (input.json !== true && (await isConfirmed('Restore?'))))
  )
    return await follow(
      input,
      await call(folderOf(input), 'bucket-restore-start', { ...request, expected }),
    );
  if (input.yes === true && preview.unrestorable.count > 0) process.exitCode = 1;
  if (input.json === true) print({ state: 'preview', ...preview });
  else if (expected > 0) print('Nothing was changed. To make these changes, add --yes.');
}

async function readPreview(input: Input, request: object): Promise<Preview> {
  const counts = { undelete: 0, revert: 0, delete: 0 };
  const all = { examined: 0, counts, bytes: 0, examples: [] as Preview['examples'][number][] };
  const unrestorable = { count: 0, examples: [] as Preview['unrestorable']['examples'][number][] };
  const line = progressLine();
  try {
    for (let after = ''; ;) {
      const page = await call(folderOf(input), 'bucket-restore-plan', { ...request, after });
      for (const action of ['undelete', 'revert', 'delete'] as const) {
        const room = Math.max(0, 5 - counts[action]);
        all.examples.push(...page.examples.filter((one) => one.action === action).slice(0, room));
        counts[action] += page.counts[action];
      }
      unrestorable.count += page.unrestorable?.count ?? 0;
      if (unrestorable.examples.length < 5)
        unrestorable.examples.push(...(page.unrestorable?.examples ?? []));
      all.examined += page.examined;
      all.bytes += page.bytes;
      if (page.next === null) return { ...all, unrestorable, warnings: page.warnings };
      after = page.next;
      line.show({ what: 'Keys compared:', done: all.examined, total: 0, unit: 'steps' });
    }
  } finally {
    line.end();
  }
}

const meanings = {
  undelete: 'deleted objects come back',
  revert: 'changed objects get their earlier content',
  delete: 'objects that did not exist then are deleted',
} as const;

function unrestorableLines({ unrestorable: { count, examples } }: Preview): string[] {
  return count === 0 ? [] : [`Left as they are: ${count}, such as:`, ...examples.map(keyLine)];
}

const keyLine = ({ name, reason }: RestoreStatus['failures'][number]) =>
  printableLine(`  ${name}: ${reason}`);

function renderPreview(preview: Preview, scope: Scope) {
  const { examined, counts, bytes, examples, warnings, unrestorable } = preview;
  const state =
    scope.mode === 'revert' ? `as of ${new Date(scope.atMs).toISOString()}` : 'undelete';
  const nothing = unrestorable.count > 0 ? 'Nothing can be restored' : 'Nothing to restore';
  if (sumOf(counts) === 0) return `${nothing} (${state}). Keys compared: ${examined}.`;
  const rows = (['undelete', 'revert', 'delete'] as const).flatMap((action) => {
    const keys = examples.filter((one) => one.action === action).map(({ key }) => key);
    if (counts[action] > keys.length) keys.push('…');
    return counts[action] === 0
      ? []
      : [[String(counts[action]), meanings[action], keys.join(', ')]];
  });
  return [
    renderTable(['keys', `change (${state})`, 'such as'], rows),
    '',
    `Unchanged keys: ${examined - sumOf(counts) - unrestorable.count}. All present versions are kept, and the new ones count ${renderBytes(bytes)} towards quotas.`,
    ...warnings.map((warning) => `Warning: ${warning}`),
  ].join('\n');
}

async function follow(input: Input, first: RestoreStatus): Promise<void> {
  const folder = folderOf(input);
  let status = first;
  await waitFor(250, async (line) => {
    if (status.state !== 'running') return true;
    const done = sumOf(status.counts);
    const what = status.error ? `Waiting (${printableLine(status.error)}):` : 'Restoring:';
    line.show({ what, done, total: Math.max(done, status.expected), unit: 'steps' });
    const current = await pollController(folder, 'bucket-restore-show', pathOf(input));
    status = current ?? { ...status, state: 'cancelled' };
    return status.state !== 'running';
  });
  if (status.counts.failed > 0 || (status.state === 'cancelled' && !input.cancel))
    process.exitCode = 1;
  print(input.json === true ? status : renderStatus(status, input));
}

function renderStatus(status: RestoreStatus, { bucket, project }: Input): string {
  const { state, counts, failures, prefix, started_at } = status;
  const words = [bucket, ...(prefix ? [prefix] : []), ...(project ? ['--project', project] : [])];
  return [
    `${state === 'done' ? 'Restored' : 'Cancelled'}: ${counts.undelete} undeleted, ${counts.revert} reverted, ${counts.delete} deleted.`,
    ...(counts.superseded > 0
      ? [`Left as clients wrote them meanwhile: ${counts.superseded}.`]
      : []),
    ...(counts.failed > 0 ? [`${counts.failed} could not be restored, such as:`] : []),
    ...failures.map(keyLine),
    runnable(
      `To undo it: pileus bucket restore ${words.map(shellWord).join(' ')} --at ${started_at}`,
    ),
  ].join('\n');
}
