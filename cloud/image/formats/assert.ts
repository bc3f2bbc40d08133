/** Asserts an invariant of the inspectors. If it fails, the file is not trusted. */
import { Failure } from '#common';

export function assertInspectorInvariant(fact: boolean): asserts fact {
  if (!fact)
    throw new Failure(
      'bug',
      'inspector-broken',
      'The image inspector reached an inconsistent state. Report this as a bug',
    );
}
