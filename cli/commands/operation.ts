/** `pileus operation …`: the long-running operations of a cloud. */

import { Command } from 'commander';
import type { OperationDetail, OperationSummary } from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import {
  cloudCommand,
  type DataOptions,
  dataOption,
  folderOf,
  groupCommand,
  integerArgument,
  jsonOption,
  type OutputOptions,
  print,
} from './options.ts';
import { printable } from './printable.ts';
import { renderTable } from './table.ts';

interface ListOptions extends OutputOptions {
  readonly state?: string;
  readonly workflow?: string;
  readonly resource?: string;
  readonly limit: number;
}

export function operationCommand(): Command {
  const list = new Command('list')
    .description('list operations, newest first')
    .option('--state <state>', 'waiting, running, undoing, succeeded, failed or cancelled')
    .option('--workflow <name>', 'such as image.import')
    .option('--resource <id>', 'only operations on this resource')
    .option('--limit <n>', 'maximum number of entries', integerArgument(1, 1_000), 100)
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async ({ data, json, ...args }: ListOptions) => {
      const result = await call(folderOf({ data }), 'operation-list', args);
      print(json === true ? result : renderOperations(printable(result)));
    });
  const show = cloudCommand('show', 'show an operation and its steps')
    .argument('<id>')
    .action(async (id: string, options: OutputOptions) => {
      const result = await call(folderOf(options), 'operation-show', { id });
      print(options.json === true ? result : renderOperation(printable(result)));
    });
  const cancel = new Command('cancel')
    .description('cancel an operation and roll it back')
    .argument('<id>')
    .addOption(dataOption())
    .action(async (id: string, options: DataOptions) => {
      const { state } = await call(folderOf(options), 'operation-cancel', {
        id,
      });
      print(
        state === 'cancelled'
          ? `Operation ${id} was held, and was cancelled without a rollback.`
          : `Operation ${id} is being rolled back.`,
      );
    });
  return groupCommand('operation', 'list and cancel long-running operations', [list, show, cancel]);
}

function renderOperations(result: readonly OperationSummary[]): string {
  if (result.length === 0) return 'There are no operations.';
  return renderTable(
    ['what', 'state', 'step', 'begun', 'resource', 'id'],
    result.map((one) => [
      one.workflow,
      stateOf(one),
      `${one.step} ${one.step_number}/${one.step_count}${progressOf(one)}`,
      one.created_at,
      one.resource_id ?? '-',
      one.id,
    ]),
  );
}

function renderOperation(one: OperationDetail): string {
  const lines = [
    `id        ${one.id}`,
    `what      ${one.workflow}`,
    `state     ${stateOf(one)}`,
    `step      ${one.step}, ${one.step_number} of ${one.step_count}${progressOf(one)}`,
    `resource  ${one.resource_id ?? 'none'}`,
    `begun     ${one.created_at}`,
  ];
  if (one.ended_at !== null) lines.push(`ended     ${one.ended_at}`);
  if (one.error !== null) lines.push(`error     ${one.error.message} (in ${one.error.step})`);
  if (one.attempts > 0) lines.push(`failed    ${one.attempts} times, next try ${one.next_try_at}`);
  const steps = one.steps.map((step) => [
    String(step.number),
    step.name,
    step.state,
    step.started_at,
    step.ended_at ?? '',
  ]);
  if (steps.length > 0) lines.push('', renderTable(['', 'step', 'state', 'begun', 'ended'], steps));
  return lines.join('\n');
}

const stateOf = ({ state, held }: OperationSummary): string => (held ? `${state} (held)` : state);

function progressOf({ progress }: OperationSummary): string {
  if (progress === null) return '';
  const { done, total, unit } = progress;
  return total > 0 ? ` (${Math.floor((done / total) * 100)} %)` : ` (${done} ${unit})`;
}
