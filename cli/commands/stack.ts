/** `pileus stack …`: previews a stack update, and explains what a stack is waiting for. */
import { Command, Option } from 'commander';
import type {
  StackExplanation,
  StackPlanEntry,
  StackReplay,
} from '#core/control/calls/call-results';
import { call } from '#server/operator/client';
import { readStackRequest, type StackFileOptions } from '../stack-files.ts';
import {
  cloudCommand,
  dataOption,
  folderOf,
  groupCommand,
  integerArgument,
  jsonOption,
  type OutputOptions,
  print,
  repeated,
} from './options.ts';
import { printable } from './printable.ts';
import { renderTable } from './table.ts';

interface PlanOptions extends StackFileOptions {
  readonly json?: boolean;
}

interface ReplayOptions extends PlanOptions {
  readonly days: number;
}

export function stackCommand(): Command {
  const plan = withOverrides(new Command('plan'))
    .description('preview a stack update, with the reason for each change')
    .argument('<stack>', 'name or id')
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (stack: string, options: PlanOptions) => {
      const result = await call(folderOf(options), 'stack-plan', {
        stack,
        ...(await readStackRequest(stack, options)),
      });
      print(options.json === true ? result : renderPlan(printable(result)));
    });
  const replay = withOverrides(new Command('replay'))
    .description("replay the recent load against a scaling group's policies")
    .argument('<stack>', 'name or id')
    .argument('<group>', 'the name of the group in the template')
    .addOption(
      new Option('--days <count>', 'up to 30').argParser(integerArgument(1, 30)).default(7),
    )
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (stack: string, group: string, options: ReplayOptions) => {
      const request = {
        stack,
        group,
        days: options.days,
        ...(await readStackRequest(stack, options)),
      };
      const result = await call(folderOf(options), 'stack-replay', request);
      print(options.json === true ? result : renderReplay(printable(result)));
    });
  const explain = cloudCommand('explain', 'show what a stack waits for, or why it failed')
    .argument('<stack>', 'name or id')
    .action(async (stack: string, options: OutputOptions) => {
      const result = await call(folderOf(options), 'stack-explain', { stack });
      print(options.json === true ? result : renderExplanation(printable(result)));
    });
  return groupCommand('stack', 'inspect stacks; use `openstack stack` to create and update them', [
    plan,
    explain,
    replay,
  ]);
}

/** Adds the options that override the stack's current definition. */
const withOverrides = (command: Command): Command =>
  command
    .option('-t, --template <file>', 'the new template (default: the current one)')
    .option('-e, --environment <file>', 'an environment file (repeatable)', repeated, [])
    .option('--parameter <name=value>', 'a parameter (repeatable)', repeated, []);

const signs = { create: '+', update: '~', replace: '±', delete: '-', none: ' ' } as const;
const textMax = 60;

function shown(value: unknown): string {
  const text = JSON.stringify(value) ?? 'null';
  return text.length > textMax ? `${text.slice(0, textMax)}…` : text;
}

function renderPlan(lines: readonly StackPlanEntry[]): string {
  const changed = lines.filter((line) => line.effect !== 'none' || line.loses_data);
  if (changed.length === 0) return 'Nothing would change.';
  const text = changed.map(({ resource, type, effect, reason, changes, refusal, data_loss }) => {
    const why = reason === null ? '' : `: ${reason}`;
    const properties = effect === 'create' || effect === 'delete' ? [] : changes;
    return [
      `${signs[effect]} ${effect === 'none' ? 'clean up' : effect} ${resource} (${type})${why}`,
      ...properties.map(({ property, before, replaces, ...rest }) => {
        const after = 'after' in rest ? shown(rest.after) : 'known after the change';
        return `    ${property}: ${shown(before)} -> ${after}${replaces ? '  (requires replacement)' : ''}`;
      }),
      ...(refusal === null ? [] : [`    ! the update would fail: ${refusal}`]),
      ...data_loss.map((loss) => `    ! ${renderLoss(loss)}`),
    ].join('\n');
  });
  return text.join('\n');
}

function renderLoss(loss: StackPlanEntry['data_loss'][number]): string {
  const { resource, what, certain, restorable_seconds: seconds } = loss;
  const time = seconds % 3_600 === 0 ? `${seconds / 3_600} h` : `${seconds} s`;
  const after = seconds === 0 ? 'cannot be restored' : `restorable for ${time}`;
  return `${certain ? 'loses' : 'may lose'} data: ${what} (${resource}); ${after}`;
}

function renderExplanation({ stack, status, reason, resources }: StackExplanation): string {
  const head = `${stack}: ${status}. ${reason}`;
  if (resources.length === 0) return head;
  const rows = resources.map((one) => [
    ...[one.resource, one.type, one.state],
    one.waits_for.length > 0
      ? `for ${one.waits_for.join(', ')}`
      : `${one.reason ?? ''}${one.seconds === null ? '' : `, ${one.seconds} s`}`,
  ]);
  return `${head}\n\n${renderTable(['RESOURCE', 'TYPE', 'STATE', 'WHY'], rows)}`;
}

function renderReplay(result: StackReplay): string {
  const { group, from, to, changes, member_hours: hours, was_member_hours: was, cost } = result;
  const before = (value: string | number | null) => (value === null ? '' : ` (was ${value})`);
  const head = `${group} from ${from} to ${to}: ${hours} member hours${before(was)}`;
  const price = cost === null ? [] : [`Cost: ${cost.amount} ${cost.currency}${before(cost.was)}`];
  const rows = changes.map((one) => [one.at, `${one.from} -> ${one.to}`, one.policy]);
  const table =
    rows.length === 0
      ? "The group's size would not have changed."
      : renderTable(['when', 'members', 'policy'], rows);
  return [head, ...price, '', table].join('\n');
}
