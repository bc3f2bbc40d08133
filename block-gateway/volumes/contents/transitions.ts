/**
 * How a replacement changes a volume's content row. Each function is applied by compare-and-set, may be repeated, and returns the same object when
 * there is nothing to change.
 *
 * Invariant: only `retired` contents are deleted, and a content that is retired never becomes current again.
 */
import { Failure } from '#common';
import type { Contents } from './content-row.ts';

const endedKept = 16;

/** Names the new content before any of it exists. What an earlier replacement left unsettled is retired. */
export function staged(contents: Contents, id: string): Contents {
  if (contents.next === id || contents.current === id) return contents;
  if (contents.previous === id || contents.ended.includes(id)) throw replacementEnded(id);
  return { ...withoutSpares(contents), next: id };
}

/** The one change that users see. */
export function swapped(contents: Contents, id: string): Contents {
  if (contents.current === id) return contents;
  const { next, ...rest } = contents;
  if (next !== id) throw replacementEnded(id);
  return { ...rest, current: id, previous: contents.current };
}

/** The replacement is final. */
export function confirmed(contents: Contents, id: string): Contents {
  const { previous, ...rest } = contents;
  return contents.current === id && previous !== undefined ? retire(rest, previous) : contents;
}

/** The volume is as it was before the replacement, unless that is final already. */
export function undone(contents: Contents, id: string): Contents {
  const { next, previous, ...rest } = contents;
  if (contents.current === id)
    return previous === undefined ? contents : retire({ ...rest, current: previous }, id);
  if (next === id) return retire(rest, id);
  // Its builder may not have begun yet.
  return previous === id || contents.ended.includes(id) ? contents : retire(contents, id);
}

/** Everything but the current content is retired. */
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
  const ended = [id, ...contents.ended].slice(0, endedKept);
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
