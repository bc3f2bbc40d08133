/**
 * The state transitions of a content row. Each is idempotent, is applied by compare-and-set, and
 * returns its argument if nothing changes.
 *
 * Invariant: only `retired` contents are deleted, and they never become current again.
 */
import { assert, Failure } from '#common';
import type { Contents } from './content-row.ts';

const endedMax = 16;

/** Records the new content before it exists, and retires unsettled earlier replacements. */
export function staged(contents: Contents, id: string): Contents {
  if (contents.next === id || contents.current === id) return contents;
  if (contents.previous === id || contents.ended.includes(id)) throw replacementEnded(id);
  return { ...withoutSpares(contents), next: id };
}

/** The only transition that users see. */
export function swapped(contents: Contents, id: string): Contents {
  if (contents.current === id) return contents;
  const { next, ...rest } = contents;
  if (next !== id) throw replacementEnded(id);
  return { ...rest, current: id, previous: contents.current };
}

/** Makes the replacement final. */
export function confirmed(contents: Contents, id: string): Contents {
  const { previous, ...rest } = contents;
  return contents.current === id && previous !== undefined ? retire(rest, previous) : contents;
}

/** Rolls the replacement back, unless it is final. */
export function undone(contents: Contents, id: string): Contents {
  const { next, previous, ...rest } = contents;
  if (contents.current === id)
    return previous === undefined ? contents : retire({ ...rest, current: previous }, id);
  if (next === id) return retire(rest, id);
  // Retire the ID anyway, since the replacement may not have been staged yet.
  return previous === id || contents.ended.includes(id) ? contents : retire(contents, id);
}

/** Retires all contents except the current content. */
export function withoutSpares(contents: Contents): Contents {
  const { next, previous, ...rest } = contents;
  const spares = [next, previous].filter((id) => id !== undefined);
  return spares.length === 0 ? contents : spares.reduce(retire, rest);
}

export function deleted(contents: Contents, id: string): Contents {
  if (!contents.retired.includes(id)) return contents;
  return { ...contents, retired: contents.retired.filter((one) => one !== id) };
}

function retire(contents: Contents, id: string): Contents {
  assert(id !== contents.current, "a volume's current content is never retired");
  const ended = [id, ...contents.ended].slice(0, endedMax);
  return { ...contents, retired: [...contents.retired, id], ended };
}

function replacementEnded(replacement: string): Failure {
  return new Failure(
    'conflict',
    'replacement-ended',
    "The replacement of the volume's content was cancelled or superseded",
    { facts: { replacement } },
  );
}
