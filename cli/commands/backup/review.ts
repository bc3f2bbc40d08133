/** `pileus backup review …`: review a restored control plane before it may delete anything. */

import type { Command } from 'commander';
import { Failure } from '#common/failure';
import { commandName } from '#common/system/environment';
import type {
  ActionResult,
  DifferenceEntry,
  HeldOperation,
  RecoveryReport,
} from '#core/recovery/report';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { printable } from '../printable.ts';
import { renderTable } from '../table.ts';

interface Options extends OutputOptions {
  readonly all?: boolean;
  readonly missing?: boolean;
  readonly force?: boolean;
  readonly project?: string;
}

export function reviewCommand(): Command {
  const list = cloudCommand(
    'list',
    'compare the database with the storage; list held operations, differences and repairs',
  ).action(async (options: Options) => {
    const report = await call(folderOf(options), 'recovery-list');
    print(options.json === true ? report : runnable(renderReport(printable(report))));
  });
  const decide = (name: 'release' | 'cancel', about: string) =>
    cloudCommand(name, about)
      .argument('[operations...]', 'ids of held operations')
      .option('--all', 'every held operation')
      .action((ids: string[], options: Options) =>
        act(name, { ids: chosen(ids, options.all, '--all') }, options),
      );
  const repair = cloudCommand(
    'repair',
    'apply the database corrections that delete no data; the first start after a restore does this too',
  ).action((options: Options) => act('repair', {}, options));
  const adopt = cloudCommand(
    'adopt',
    'add orphaned data to the database, or restore a soft-deleted server',
  )
    .argument('<ids...>', 'ids of differences')
    .option(
      '--project <project>',
      'the new owner, by name or id (default: the project recorded with the data)',
    )
    .action((ids: string[], options: Options) =>
      act('adopt', { ids, project: options.project }, options),
    );
  const remove = cloudCommand(
    'delete',
    'delete orphaned data, or records whose data is gone; cannot be undone',
  )
    .argument('[ids...]', 'ids of differences')
    .option('--missing', 'every record whose data is gone')
    .action((ids: string[], options: Options) =>
      act('delete', { ids: chosen(ids, options.missing, '--missing') }, options),
    );
  const finish = cloudCommand(
    'finish',
    'finish the recovery, and resume automatic deletions and scaling',
  )
    .option(
      '--force',
      'finish even if that deletes the guests, servers or uploads listed as at risk',
    )
    .action(async (options: Options) => {
      const left = await call(folderOf(options), 'recovery-finish', {
        force: options.force === true,
      });
      const rest =
        left.length === 0
          ? ''
          : ` Differences left: ${left.length}; ${commandName} backup review list shows them.`;
      print(
        options.json === true
          ? { differences: left }
          : runnable(`The recovery is finished.${rest}`),
      );
    });
  return groupCommand('review', 'review held operations and differences after a restore', [
    list,
    decide('release', 'let held operations continue; they may delete or overwrite data'),
    decide('cancel', 'end held operations without running or undoing any step'),
    ...[repair, adopt, remove, finish],
  ]);
}

/** Null selects all. */
function chosen(
  ids: readonly string[],
  all: boolean | undefined,
  flag: string,
): readonly string[] | null {
  if (ids.length > 0 === (all === true))
    throw new Failure('invalid', 'bad-arguments', `Give either ids or ${flag}`);
  return all === true ? null : ids;
}

async function act(
  name: 'repair' | 'release' | 'cancel' | 'adopt' | 'delete',
  args: Record<string, unknown>,
  options: Options,
): Promise<void> {
  const done = await call(folderOf(options), `recovery-${name}`, args);
  print(
    options.json === true ? done : printable(done).map(renderAction).join('\n') || 'Nothing to do.',
  );
  if (done.some(({ ok }) => !ok)) process.exitCode = 1;
}

const renderAction = ({ resource, id, ok, result }: ActionResult): string =>
  `${resource} ${id}: ${ok ? '' : 'FAILED: '}${result}`;

const causes = { command: 'by pileus backup restore', generation: 'from an older copy' };

function renderReport({ since, cause, held, differences, repaired }: RecoveryReport): string {
  const opening =
    cause === null
      ? 'No recovery is open.'
      : `The database was restored ${causes[cause]} (noticed ${since}).\nAutomatic deletions and scaling are paused until: ${commandName} backup review finish`;
  const repairs =
    repaired.length === 0 ? [] : [['Repaired:', ...repaired.map(renderAction)].join('\n')];
  return [opening, ...repairs, renderHeld(held), renderDifferences(differences)].join('\n\n');
}

function renderHeld(held: readonly HeldOperation[]): string {
  if (held.length === 0) return 'No operations are held.';
  const rows = held.map((one) => [
    ...[one.id, one.workflow, one.resource_id ?? ''],
    ...[`${one.undoes ? 'undoes' : 'runs'} ${one.step}`, one.created_at],
  ]);
  const table = renderTable(['id', 'workflow', 'resource', 'if released', 'started'], rows);
  return `Held operations (${commandName} backup review cancel ID, or release ID):\n${table}`;
}

function renderDifferences(differences: readonly DifferenceEntry[]): string {
  if (differences.length === 0) return 'The database and the storage agree.';
  const rows = differences.map((one) => [
    ...[one.resource, one.id, `${one.kind}${one.at_risk ? ', at risk' : ''}`],
    ...[one.actions.join(', '), one.detail],
  ]);
  const table = renderTable(['resource', 'id', 'kind', 'actions', 'detail'], rows);
  return `Differences (${commandName} backup review ACTION ID):\n${table}`;
}
