/** Background work that keeps failing, as a line among the problems of `status`. */

import { printable } from '#common';
import type { NodeWork } from './peer-work.ts';
import type { Problem } from './problem-kinds.ts';

/** The name under which a process reports that it keeps dying. */
export const dataPlaneWork = 'data plane';

export function describeWork(work: NodeWork): Problem {
  const text = workProblem(work);
  return work.name === dataPlaneWork
    ? { text, kind: 'restarts', subject: work.node }
    : { text, kind: 'background-work', subject: work.name };
}

export function workProblem(work: NodeWork): string {
  const { name, subject, node, since, failures, lastError, remedy } = work;
  if (name === dataPlaneWork)
    return printable(`the data plane on ${node} ${lastError}. Remedy: ${remedy}`);
  const what = subject === undefined ? name : `${name} (${subject})`;
  return printable(
    `background work ${what} on ${node} has failed ${failures} times since ${since}: ${lastError}. Remedy: ${remedy}`,
  );
}
