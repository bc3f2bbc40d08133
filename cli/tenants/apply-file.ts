/**
 * `pileus apply`. The command keeps no state, so an interrupted run is completed by the next run.
 *
 * 1. Read the file, and name its mistakes.
 * 2. Read the cloud, compare, and name what the cloud could not do.
 * 3. Show the changes, and ask for confirmation of the changes that need it.
 * 4. Make the changes, in the order of `plan/order.ts`: access narrows before it widens.
 */
import { Failure, isFailure } from '#common/failure';
import { refuseUnconfirmed } from '#core/control/calls/confirm-regions';
import { parseCode } from '../commands/buckets/erasure.ts';
import { print } from '../commands/options.ts';
import { printableLine } from '../commands/printable.ts';
import { isConfirmed } from '../confirm.ts';
import { progressLine } from '../progress.ts';
import type { Call, Connection } from './connection.ts';
import { refuseMistakes, type TenantsFile } from './file/tenants-file.ts';
import { Mistake } from './file/yaml-document.ts';
import { type Change, ordered, stepsOf } from './plan/order.ts';
import { planTargets } from './plan/plan-targets.ts';
import { planTenants } from './plan/plan-tenants.ts';
import { readCloud } from './read-cloud.ts';

export interface ApplyOptions {
  readonly dryRun?: boolean | undefined;
  readonly prune?: boolean | undefined;
  readonly yes?: boolean | undefined;
  readonly omitted?: boolean | undefined;
  readonly json?: boolean | undefined;
  /** How to confirm, where nobody can be asked. */
  readonly confirmation?: string;
}

export interface Planned {
  readonly changes: readonly Change[];
  readonly omitted: readonly string[];
}

/** Returns the number of differences. */
export async function applyFile(file: TenantsFile, connection: Connection, options: ApplyOptions) {
  const planned = await planFile(file, connection, options);
  const { changes, omitted } = planned;
  if (options.json !== true) print(renderPlan(planned, connection.place, options));
  const applies = options.dryRun !== true && changes.length > 0;
  if (applies) {
    await confirm(changes, options);
    await makeChanges(changes, connection.call);
  }
  const described = changes.map(({ steps: _, interim: __, ...change }) => change);
  if (options.json === true) print({ changes: described, omitted, applied: applies });
  else if (changes.length > 0)
    print(
      `\n${applies ? 'Made' : 'A run without --dry-run would make'} ${counted(changes.length, 'change')}.`,
    );
  if (applies && changes.some(revokes))
    refuseUnconfirmed(await connection.call('region-behind-list', {}));
  return changes.length;
}

/** Joined regions share these kinds. */
const revokes = ({ kind, steps }: Change): boolean =>
  ['user', 'policy', 'role', 'grant', 'key'].includes(kind) &&
  (steps.narrow ?? steps.pivot) !== undefined;

export async function planFile(
  file: TenantsFile,
  { call, user }: Pick<Connection, 'call' | 'user'>,
  { prune }: ApplyOptions,
): Promise<Planned> {
  const plan = planTenants(file, await readCloud(call, file.tenants), { prune, user });
  await planTargets(plan, call);
  for (const [code, line] of plan.codes)
    await call('forecast-code', { code: parseCode(code) }).catch((error: unknown) => {
      if (!isFailure(error, 'invalid') && !isFailure(error, 'conflict')) throw error;
      plan.mistakes.push(new Mistake(line, `erasure: ${error.message}`));
    });
  const changes = ordered(plan.changes, plan.mistakes);
  refuseMistakes(file.path, plan.mistakes);
  return { changes, omitted: plan.omitted.toSorted() };
}

const counted = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`;
export const titleOf = ({ action, kind, name }: Change) => `${action} ${kind} ${name}`;

function renderPlan({ changes, omitted }: Planned, place: string, options: ApplyOptions): string {
  const lines = changes.flatMap((change) => {
    const { details = [], asks = [], warning } = change;
    return [
      `  ${titleOf(change)}${details.length > 0 ? ` (${details.join(', ')})` : ''}`,
      ...asks.map((one) => `    ! ${one}`),
      ...(warning === undefined ? [] : [`    warning: ${warning}`]),
    ];
  });
  const rest = options.omitted
    ? ['Not in the file, and left alone:', ...omitted.map((one) => `  ${one}`)]
    : [
        `Not in the file, and left alone: ${counted(omitted.length, 'item')}. --omitted lists them.`,
      ];
  return [
    changes.length === 0
      ? `No changes: the cloud at ${place} matches the file.`
      : `Changes to the cloud at ${place}:`,
    ...lines,
    ...(omitted.length === 0 ? [] : ['', ...rest]),
  ]
    .map(printableLine)
    .join('\n');
}

export async function confirm(changes: readonly Change[], options: ApplyOptions): Promise<void> {
  const asking = changes.filter(({ asks = [] }) => asks.length > 0);
  const [first] = asking;
  if (first === undefined || options.yes === true) return;
  const mayAsk = options.json !== true && options.confirmation === undefined;
  if (mayAsk && (await isConfirmed('\nMake the changes, with those marked "!"?'))) return;
  const others = asking.length > 1 ? `, and ${asking.length - 1} more` : '';
  const message = `Nothing was changed, because a change must be confirmed (${titleOf(first)}: ${first.asks?.[0]}${others}). To confirm, ${options.confirmation ?? 'add --yes'}`;
  throw new Failure('conflict', 'not-confirmed', message);
}

export async function makeChanges(changes: readonly Change[], call: Call): Promise<void> {
  const line = progressLine();
  let done = 0;
  try {
    for (const { change, make, isLast } of stepsOf(changes)) {
      line.show({ what: 'Changes made:', done, total: changes.length, unit: 'steps' });
      await make(call).catch((cause: unknown) => {
        if (!isFailure(cause)) throw cause;
        const message = `Cannot ${titleOf(change)}: ${cause.sentence.replace(/\.$/, '')}. ${done} of ${counted(changes.length, 'change')} were made, and applying the file again makes the rest`;
        throw new Failure(cause.kind, cause.code, message, { cause });
      });
      if (isLast) done++;
    }
  } finally {
    line.end();
  }
}
