/** Asks a service what state a resource is in now, before a change decides whether to keep it. */

import { isFailure } from '#common';
import { authorOfApplied } from '../stack-resources/rights.ts';
import { type ResourceRecord, withChange } from '../stack-resources/state.ts';
import type { StackView } from '../stacks/view.ts';
import { ended, failed, liveOf, lookupsFor, run } from './act.ts';

/** The resource as a failed check leaves it, if it is gone, in error or changed by others; else undefined. Fails if its state cannot be read. */
export async function inspected(
  view: StackView,
  thing: ResourceRecord,
): Promise<ResourceRecord | undefined> {
  const looking = withChange(
    thing,
    {
      action: 'CHECK',
      status: 'IN_PROGRESS',
      begun_at_us: view.core.nowUs(),
      delegation: authorOfApplied(thing),
    },
    { progress: {}, wanted: thing.state.applied ?? thing.state.wanted },
  );
  try {
    const news = await run(view, looking, await liveOf(view, looking, lookupsFor(view)));
    const { thing: looked } = ended(looking, news);
    return looked.status === 'FAILED' ? looked : undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.kind === 'missing' || error.code === 'resource-in-error')
      return failed(looking, error);
    // Stopped, deactivated and the like: not as it should be, but it has its data.
    if (error.code === 'resource-unready') return undefined;
    throw error;
  }
}
