/** Reads a resource's current state from its service, before an update decides to keep it. */

import { isFailure } from '#common';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { authorOfApplied } from '../resource-runtime/rights.ts';
import { withChange } from '../resource-runtime/state.ts';
import type { StackView } from '../stack-model/view.ts';
import { applyProgress, failedRecord, liveOf, lookupsFor, runAction } from './act.ts';

/** Returns the resource as CHECK_FAILED if it is missing, in error or drifted; else undefined. */
export async function inspectResource(
  view: StackView,
  resource: ResourceRecord,
): Promise<ResourceRecord | undefined> {
  const checking = withChange(
    resource,
    {
      action: 'CHECK',
      status: 'IN_PROGRESS',
      begun_at_us: view.core.nowUs(),
      delegation: authorOfApplied(resource),
    },
    { progress: {}, wanted: resource.state.applied ?? resource.state.wanted },
  );
  try {
    const result = await runAction(view, checking, await liveOf(view, checking, lookupsFor(view)));
    const { resource: checked } = applyProgress(checking, result);
    return checked.status === 'FAILED' ? checked : undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.kind === 'missing' || error.code === 'resource-in-error')
      return failedRecord(checking, error);
    // A stopped or deactivated resource fails a check, but still has its data.
    if (error.code === 'resource-unready') return undefined;
    throw error;
  }
}
