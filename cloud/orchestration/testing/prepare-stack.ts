/** Starts a change of the only stack in a scratch database, as a request would. */
import type { Operations } from '#core/operations';
import { type State, tablesOf } from '#core/state';
import { createStack, revise } from '../stack-model/change.ts';
import { normalizedStackRow } from '../stack-model/view.ts';
import type { StackTables } from '../tables.ts';
import { readEnvironment } from '../template/environment.ts';
import { coreFor } from './cloud.ts';
import type { MemoryServices } from './memory-services.ts';

const id = '00000000-0000-4000-8000-000000000001';

export async function prepareStack(
  state: State,
  operations: Operations,
  services: MemoryServices,
  action: 'CREATE' | 'UPDATE' | 'DELETE',
  template: string,
): Promise<string> {
  const core = coreFor(state, operations, services);
  const content = { template, files: {}, environment: readEnvironment({}) };
  const stack = await state.transaction(async (untyped) => {
    const tx = tablesOf<StackTables>(untyped);
    if (action === 'CREATE')
      return await createStack(
        core,
        tx,
        {
          id,
          projectId: 'p',
          userId: 'u',
          userName: 'u',
          name: 's',
          delegation: 'by user-member',
          rollback: false,
          timeoutMins: undefined,
          tags: [],
        },
        content,
      );
    const row = await tx
      .selectFrom('stack')
      .selectAll()
      .where('id', '=', id)
      .executeTakeFirstOrThrow();
    return await revise(core, tx, normalizedStackRow(row), { action, content });
  });
  return stack.operation_id ?? '';
}
