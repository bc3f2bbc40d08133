/** Finds the stack that a request names. Stacks of other projects are reported as missing. */
import { callerOf, parameter, type Request } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { notFound } from '../failures.ts';
import type { StackRow } from '../tables.ts';
import {
  findStack,
  normalizedStackRow,
  type StackRevision,
  type StackView,
  stackRevisionOf,
  viewOf,
} from './view.ts';

export const expiredUs = (core: StackCore): number =>
  core.clock.earliestUs() - core.settings.deletedKeepDays * 86_400e6;

export async function stackOf(core: StackCore, request: Request): Promise<StackRow> {
  const name = parameter(request, 'stack_name');
  const id = parameter(request, 'stack_id');
  const stack = await findStack(core, id);
  if (
    stack === undefined ||
    stack.project_id !== projectOf(request) ||
    stack.name !== name ||
    (stack.deleted_at_us ?? Number.POSITIVE_INFINITY) <= expiredUs(core)
  )
    throw notFound('Stack', `${name}/${id}`);
  return stack;
}

export async function liveStackOf(core: StackCore, request: Request): Promise<StackRow> {
  const stack = await stackOf(core, request);
  if (stack.deleted_at_us !== null) throw notFound('Stack', stack.name);
  return stack;
}

export const viewFor = async (core: StackCore, request: Request): Promise<StackView> =>
  viewOf(core, await stackOf(core, request));

/** Skips the resources, which clients that poll a stack's status do not need. */
export const stackRevisionFor = async (core: StackCore, request: Request): Promise<StackRevision> =>
  stackRevisionOf(core, await stackOf(core, request));

/** The project in the path. Policy has already refused callers from other projects. */
export const projectOf = (request: Request): string =>
  callerOf(request).projectId ?? parameter(request, 'project_id');

export async function lookUp(core: StackCore, request: Request, named: string): Promise<StackRow> {
  const rows = await core.db
    .selectFrom('stack')
    .selectAll()
    .where('project_id', '=', projectOf(request))
    .where((where) =>
      where.or([
        where('id', '=', named),
        where.and([where('name', '=', named), where('deleted_at_us', 'is', null)]),
      ]),
    )
    .orderBy('depth')
    .execute();
  const stack = rows.find(({ id }) => id === named) ?? rows[0];
  if (stack === undefined) throw notFound('Stack', named);
  return normalizedStackRow(stack);
}
