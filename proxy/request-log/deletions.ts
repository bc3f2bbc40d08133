/** What a deletion did in a versioned bucket, where only some deletions can be undone. */
import type { DeleteOutcome, ObjectRef } from '#objects';
import type { Trace } from '../exchange.ts';
import type { Deletion } from './blocks.ts';

/** As many as a bulk request has by default. */
const deletionsMax = 10_000;

/** `asked` is the version that the deletion named. Undefined if no version or marker changed. */
export function deletionOf(
  { container, name }: ObjectRef,
  asked: string | undefined,
  { existed, deleteMarker, versionId }: DeleteOutcome,
): Deletion | undefined {
  if (versionId === undefined) return undefined;
  if (deleteMarker === true)
    return [
      asked === undefined ? 'marker-added' : 'marker-removed',
      container.name,
      name,
      versionId,
    ];
  return existed ? ['destroyed', container.name, name, versionId] : undefined;
}

export function traceDeletion(
  trace: Pick<Trace, 'deletions'> | undefined,
  deletion: Deletion | undefined,
): void {
  if (trace === undefined || deletion === undefined) return;
  trace.deletions ??= [];
  if (trace.deletions.length < deletionsMax) trace.deletions.push(deletion);
}
