/** The last checks of a prepared stack: names in other services, and immutable parameters. */
import type { StackCore } from '../core.ts';
import type { PreparedStack } from '../jobs/prepare.ts';
import { withLine } from '../jobs/read-stack.ts';
import { Lookups } from '../resource-runtime/lookups.ts';
import { sendServiceRequest } from '../resource-runtime/requests.ts';
import type { StackDefinition } from '../template/definition.ts';
import { problem, withErrorPath } from '../template/problem.ts';
import { textOf } from '../template/value.ts';
import type { ServiceRequest } from '../types/type.ts';
import { checkNamedResources } from './named-resources.ts';

/** Fails with the template path of the first name that is not found. */
export async function validateStack(
  core: StackCore,
  token: string,
  { stack, definition, named }: Pick<PreparedStack, 'stack' | 'definition' | 'named'>,
): Promise<void> {
  const caller = { key: '', token: async () => token };
  const send = (request: ServiceRequest) => sendServiceRequest(core, caller, request);
  const lookups = new Lookups(send, stack.project_id);
  await checkNamedResources(definition, lookups, send);
  for (const { lookup, name, path } of named)
    try {
      await lookups.find(lookup, name);
    } catch (error) {
      throw await withLine({ core, stack }, definition, withErrorPath(error, path));
    }
}

export function refuseImmutable(before: StackDefinition, after: StackDefinition): void {
  const changed = [...after.template.parameters.values()]
    .filter(({ name, immutable }) => immutable && before.parameters.has(name))
    .filter(
      ({ name }) =>
        textOf(before.parameters.get(name) ?? null) !== textOf(after.parameters.get(name) ?? null),
    )
    .map(({ name }) => name);
  if (changed.length > 0)
    throw problem(
      `The following parameters are immutable and may not be updated: ${changed.join(', ')}`,
      'immutable-parameter',
      [],
    );
}
