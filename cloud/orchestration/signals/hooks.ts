/** Clears a hook, as `openstack stack hook clear` does, so that a paused resource continues. */

import { findRow } from '#core/state';
import type { StackCore } from '../core.ts';
import { badRequest, notFound } from '../failures.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { encryptedRow, openResource, withChange } from '../resource-runtime/state.ts';
import { wakeStack } from '../stack-model/change.ts';
import { ofResource, writeEvents } from '../stack-model/events.ts';
import { hookNames } from '../template/environment.ts';
import { at, textOf } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import { displayedStatus, hookKey, hookOf } from '../workflows/hooks.ts';

export async function clearHook(
  core: StackCore,
  records: readonly ResourceRecord[],
  requested: Value,
): Promise<void> {
  const hook = textOf(requested);
  if (!hookNames.includes(hook)) throw badRequest(`Invalid hook type "${hook}"`);
  const paused = records.find((resource) => hookOf(resource) === hook);
  if (paused === undefined) throw badRequest(`The "${hook}" hook is not defined on the resource`);
  const { id, name } = paused;
  await core.change(async (tx) => {
    const row = await findRow(tx, 'stack_resource', { id });
    if (row === undefined) throw notFound('Resource', name);
    const resource = openResource(core.sealer, row);
    // A concurrent request has cleared it.
    if (hookOf(resource) !== hook) return;
    const { [hookKey]: _, ...progress } = resource.state.progress;
    const changed = withChange(resource, {}, { progress });
    const { state } = encryptedRow(core.sealer, changed);
    await tx
      .updateTable('stack_resource')
      // The resource's own timeouts start now.
      .set({ state, reason: 'state changed', begun_at_us: core.nowUs() })
      .where('id', '=', id)
      .execute();
    const reason = `Hook ${hook} is cleared`;
    await writeEvents(core, tx, [ofResource(row, { ...displayedStatus(resource), reason })]);
    await wakeStack(core, tx, row.stack_id);
  });
}

export const hookToClear = (details: Readonly<Record<string, Value>>): Value | undefined =>
  at(details, 'unset_hook');
