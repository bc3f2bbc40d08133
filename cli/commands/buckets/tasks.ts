/** `pileus bucket copy`, `move`, `rename` and `remove`. The server does the work. */

import type { Command } from 'commander';
import type { CommandArguments } from '#core/control/calls/call-table';
import type { TaskStatus } from '#proxy';
import { call } from '#server/operator/client';
import { isConfirmed } from '../../confirm.ts';
import { runnable } from '../../hints.ts';
import { pollController } from '../../poll-controller.ts';
import { waitFor } from '../../wait.ts';
import { cloudCommand, folderOf, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { type BucketInput, byName, withInput } from './naming.ts';

export interface TaskInput extends BucketInput {
  readonly wait?: boolean;
  readonly yes?: boolean;
}

type Order = Pick<CommandArguments<'bucket-task-start'>, 'action' | 'selection' | 'target'>;

const keysHelp = 'the key of an object, or a folder with its final slash';
const entryOf = (key: string) => ({ key, ...(key.endsWith('/') && { isFolder: true }) });
const parentOf = (key: string) => key.slice(0, key.replace(/\/$/, '').lastIndexOf('/') + 1);
const asFolder = (path: string) => path.replace(/^\/+/, '').replace(/(?<=[^/])$/, '/');

const starting = (name: string, about: string, example: string): Command =>
  byName(cloudCommand(name, about))
    .option('--no-wait', 'print the task and return; the server continues in any case')
    .addHelpText('after', `\nExample:\n  pileus bucket ${name} ${example}`);

export function taskCommands(): Command[] {
  const rename = starting('rename', 'rename an object or a folder', 'photos 2025/new/ sorted')
    .argument('<key>', keysHelp)
    .argument('<name>', 'its new name, in the same folder');
  rename.action(
    withInput((input: TaskInput & { key: string; name: string }) => {
      const { bucket, key, name } = input;
      const to = parentOf(key) + (key.endsWith('/') ? asFolder(name) : name);
      if (to === parentOf(key)) rename.error('error: give the new name');
      const target = { bucket, from: key, to };
      return runTask(input, { action: 'move', selection: [entryOf(key)], target });
    }),
  );
  const remove = starting('remove', 'delete objects and folders', 'photos 2019/ notes.txt --yes')
    .argument('<keys...>', keysHelp)
    .option('--yes', 'delete without asking');
  remove.action(
    withInput(async (input: TaskInput & { keys: string[] }) => {
      const question = `Delete ${input.keys.join(', ')} in bucket ${input.bucket}?`;
      await confirmDeletion(remove, input, question);
      await runTask(input, { action: 'delete', selection: input.keys.map(entryOf) });
    }),
  );
  return [relocation('copy'), relocation('move'), rename, remove, listCommand(), stopCommand()];
}

function relocation(action: 'copy' | 'move'): Command {
  const about = `${action} objects and folders into another folder; no object is replaced`;
  const command = starting(action, about, 'photos 2024/ 2025/ --to archive/')
    .argument('<keys...>', keysHelp)
    .option('--to <folder>', 'the folder that gets them; / is the top of the bucket')
    .option('--to-bucket <bucket>', 'another bucket of the same project');
  return command.action(
    withInput((input: TaskInput & { keys: string[]; to?: string; toBucket?: string }) => {
      const { keys, to, toBucket } = input;
      if (to === undefined && toBucket === undefined)
        command.error('error: give the destination with --to, --to-bucket or both');
      const [from = '', ...others] = new Set(keys.map(parentOf));
      if (others.length > 0) command.error('error: the keys must be in one folder');
      const target = { bucket: toBucket ?? input.bucket, from, to: asFolder(to ?? from) };
      return runTask(input, { action, selection: keys.map(entryOf), target });
    }),
  );
}

export async function confirmDeletion(command: Command, input: TaskInput, question: string) {
  if (input.yes !== true && !(await isConfirmed(printableLine(question))))
    command.error('error: nothing was deleted. To delete without being asked, add --yes');
}

function listCommand(): Command {
  return cloudCommand('tasks', 'list the running and recent copies, moves and deletions')
    .option('--project <project>', 'only those of this project, by name or id')
    .action(async (options: OutputOptions & { project?: string }) => {
      const tasks = await call(folderOf(options), 'bucket-task-list', { project: options.project });
      const rows = tasks.map((task) => [
        ...[task.id, task.action, task.bucket, keysOf(task), task.state],
        ...[`${task.done} of ${task.total}`, String(task.left), task.started_at.slice(0, 19)],
      ]);
      const headings = ['id', 'action', 'bucket', 'keys', 'state', 'done', 'left', 'started'];
      print(options.json === true ? tasks : renderTable(headings, rows));
    });
}

function stopCommand(): Command {
  return cloudCommand('stop-task', 'stop a copy, move or deletion; what is finished stays')
    .argument('<id>', 'as `pileus bucket tasks` lists it')
    .action(
      withInput(async (input: OutputOptions & { id: string }) => {
        const stopping = await call(folderOf(input), 'bucket-task-stop', { id: input.id });
        const task = await follow(input, stopping);
        print(input.json === true ? task : renderOutcome(task));
      }),
    );
}

export async function runTask(input: TaskInput, order: Order): Promise<void> {
  const named = { container: input.bucket, project: input.project };
  const started = await call(folderOf(input), 'bucket-task-start', { ...named, ...order });
  if (input.wait === false) {
    const hint = runnable('To see its progress: pileus bucket tasks');
    return print(input.json === true ? started : `Started task ${started.id}.\n${hint}`);
  }
  const task = await follow(input, started);
  if (task.state !== 'done' || task.left > 0) process.exitCode = 1;
  print(input.json === true ? task : renderOutcome(task));
}

const words = {
  copy: ['Copying', 'Copied'],
  move: ['Moving', 'Moved'],
  delete: ['Deleting', 'Deleted'],
  'delete-bucket': ['Deleting', 'Deleted'],
} as const;

const hasEnded = ({ state }: TaskStatus) => ['done', 'stopped', 'failed'].includes(state);

const keysOf = ({ keys, selected }: TaskStatus) =>
  [...keys, ...(selected > keys.length ? ['…'] : [])].join(', ');

async function follow(options: OutputOptions, first: TaskStatus): Promise<TaskStatus> {
  const project = `AUTH_${first.project_id}`;
  let task = first;
  return await waitFor(250, async (line) => {
    const tasks = await pollController(folderOf(options), 'bucket-task-list', { project });
    const present = tasks.find(({ id }) => id === first.id);
    // Only a task that has ended can be forgotten.
    task = present ?? { ...task, state: 'stopped' };
    if (hasEnded(task)) return task;
    const { state, action, error, total } = task;
    const doing = state === 'checking' ? 'Counting:' : `${words[action][0]}:`;
    const what = error ? `Waiting (${printableLine(error.reason)}):` : doing;
    const done = state === 'checking' ? total : task.done + task.left;
    line.show({ what, done, total: state === 'checking' ? 0 : total, unit: 'steps' });
    return false;
  });
}

function renderOutcome(task: TaskStatus): string {
  const { action, state, done, left, total, problems, error, bucket } = task;
  const counted = `${words[action][1]} ${done} of ${Math.max(total, done + left)} objects.`;
  const isGone = action === 'delete-bucket' && state === 'done' && left === 0;
  return [
    ...(state === 'stopped' ? ['Stopped. To finish the task, request it again.'] : []),
    ...(state === 'failed' && error ? [`Failed: ${error.reason}`] : []),
    ...(state === 'failed' && done === 0 ? [] : [counted]),
    ...(isGone ? [`Deleted bucket ${bucket}.`] : []),
    ...(left > 0 ? [`${state === 'failed' ? 'In the way' : 'Left as they are'}: ${left}`] : []),
    ...problems.map(({ key, reason }) => `  ${key}: ${reason}`),
  ]
    .map(printableLine)
    .join('\n');
}
