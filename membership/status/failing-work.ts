/** Background work that keeps failing, as a line among the problems of `status`. */
import { printable } from '#common';
import type { NodeWork } from './peer-work.ts';

export function workProblem(work: NodeWork): string {
  const { name, subject, node, since, failures, lastError, remedy } = work;
  const what = subject === undefined ? name : `${name} (${subject})`;
  return printable(
    `background work ${what} on ${node} has failed ${failures} times since ${since}: ${lastError}. Remedy: ${remedy}`,
  );
}
