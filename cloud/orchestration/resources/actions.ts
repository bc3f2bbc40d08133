/** Stack action routes: suspend, resume, check and cancel. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { updateRows } from '#core/state';
import { callerOf, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { badRequest, stackFailure } from '../failures.ts';
import { unchangedContent } from '../stack-model/authors.ts';
import { canRollBack, rollbackOf } from '../stack-model/change.ts';
import { liveStackOf } from '../stack-model/find.ts';
import { statusOf } from '../stack-model/status.ts';
import type { StackRow } from '../tables.ts';
import { reviseFor } from './stack.ts';

const visits = ['suspend', 'resume', 'check'];
const cancels = ['cancel_update', 'cancel_without_rollback'];

export function actionRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.post('/stacks/:stack_name/:stack_id/actions', {
      policy: 'actions:action',
      body: Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()]),
      handle: async (request) => {
        const [action, ...more] = Object.keys(request.body ?? {});
        if (action === undefined) throw badRequest('No action specified');
        if (more.length > 0) throw badRequest('Multiple actions specified');
        if (visits.includes(action)) await visit(core, request, action.toUpperCase());
        else if (cancels.includes(action)) await cancel(core, request, action === 'cancel_update');
        else throw badRequest(`Invalid action ${action} specified`);
        return { body: null };
      },
    }),
  ];
}

async function visit(core: StackCore, request: Request, action: string): Promise<void> {
  const seen = await liveStackOf(core, request);
  const contentFor = await unchangedContent(core, callerOf(request), seen);
  await reviseFor(core, request, seen.id, async (stack, tx) => {
    if (statusOf(stack) === 'IN_PROGRESS')
      throw stackFailure('action-in-progress', { name: stack.name, action: stack.action });
    return { action, content: await contentFor(stack, tx) };
  });
}

async function cancel(core: StackCore, request: Request, goesBack: boolean): Promise<void> {
  const stack = await liveStackOf(core, request);
  const { id, action, wanted } = stack;
  if (goesBack)
    return await reviseFor(core, request, id, async (now, tx) => {
      refuseUnlessUnderWay(now, ['UPDATE']);
      if (canRollBack(now)) return await rollbackOf(core, tx, now, 'Stack UPDATE cancelled');
      const why = now.committed === 0 ? 'was never complete' : 'is deleting the replaced resources';
      throw stackFailure('not-supported', { feature: `Rolling back ${now.name}, which ${why},` });
    });
  refuseUnlessUnderWay(stack, ['UPDATE', 'CREATE']);
  await core.change(async (tx) => {
    await updateRows(tx, 'stack', { id, wanted }, { failure: `Stack ${action} cancelled` });
  });
}

function refuseUnlessUnderWay(stack: StackRow, actions: readonly string[]): void {
  const status = statusOf(stack);
  if (status !== 'IN_PROGRESS' || !actions.includes(stack.action))
    throw stackFailure('not-supported', {
      feature: `Cancelling update when stack is ${stack.action}_${status}`,
    });
}
