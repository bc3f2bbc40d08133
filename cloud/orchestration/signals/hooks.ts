/** Where an environment wants it, a resource waits before or after a change until somebody lets it go on: `openstack stack hook clear`. */

import { findRow } from '#cloud/state';
import type { StackCore } from '../core.ts';
import { badRequest, notFound } from '../failures.ts';
import {
  encryptedRow,
  openResource,
  type ResourceRecord,
  withChange,
} from '../stack-resources/state.ts';
import { writeEvents } from '../stacks/events.ts';
import { hookNames } from '../template/environment.ts';
import { at, textOf, type Value } from '../template/value.ts';
import { hookKey, hookOf, shownOf } from '../workflows/hooks.ts';
import { wakeStack } from './tell.ts';

export async function clearHook(
  core: StackCore,
  things: readonly ResourceRecord[],
  wanted: Value,
): Promise<void> {
  const hook = textOf(wanted);
  if (!hookNames.includes(hook)) throw badRequest(`Invalid hook type "${hook}"`);
  const found = things.find((thing) => hookOf(thing) === hook);
  if (found === undefined) throw badRequest(`The "${hook}" hook is not defined on the resource`);
  const { id, name } = found;
  await core.change(async (tx) => {
    const row = await findRow(tx, 'stack_resource', { id });
    if (row === undefined) throw notFound('Resource', name);
    const thing = openResource(core.sealer, row);
    // Cleared twice at once is cleared.
    if (hookOf(thing) !== hook) return;
    const { [hookKey]: _, ...progress } = thing.state.progress;
    const changed = withChange(thing, {}, { progress });
    const { state } = encryptedRow(core.sealer, changed);
    await tx
      .updateTable('stack_resource')
      // What it waits for by itself begins now.
      .set({ state, reason: 'state changed', begun_at_us: core.nowUs() })
      .where('id', '=', id)
      .execute();
    const { stack_id, name: resource_name, physical_id, type } = row;
    await writeEvents(core, tx, [
      {
        stack_id,
        resource_name,
        physical_id,
        type,
        ...shownOf(thing),
        reason: `Hook ${hook} is cleared`,
      },
    ]);
    await wakeStack(core, tx, stack_id);
  });
}

/** `{"unset_hook": "pre-create"}`, which is no signal for the type. */
export const hookToClear = (details: Readonly<Record<string, Value>>): Value | undefined =>
  at(details, 'unset_hook');
