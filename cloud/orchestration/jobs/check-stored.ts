/** The job that reports why today's rules would refuse a stored stack or change its values. */
import { isFailure } from '#common';
import type { Content } from '../core.ts';
import { checkTemplates } from '../stack-model/check-content.ts';
import { definitionOf } from '../stack-model/content.ts';
import type { StackRow } from '../tables.ts';
import { checkEnvironment } from '../template/checks/check-environment.ts';
import { evaluateIn, type StackDefinition, unknownResources } from '../template/definition.ts';
import { editionOf, newestEdition } from '../template/edition.ts';
import { UnknownValue } from '../template/language.ts';
import { isLimit, type Path, pathText } from '../template/problem.ts';
import { at, isEqual, isMap } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import type { Job } from './job.ts';

interface Stored {
  readonly region: string;
  readonly stack: StackRow;
  readonly content: Content;
}

export const storedStackCheckJob: Job<Stored, string | undefined> = {
  name: 'doubt',
  run: doubtAbout,
};

/** The result quotes no parameter values, because they may be secrets. */
function doubtAbout({ stack, content, ...core }: Stored): string | undefined {
  const newest = {
    ...content,
    environment: { ...content.environment, edition: newestEdition },
  } as const;
  const isEarlier = editionOf(content.environment) !== newestEdition;
  // A nested stack's content is checked with its parent.
  const refusal =
    stack.parent_id !== null
      ? undefined
      : refusalOf(() => {
          checkEnvironment(content.environment);
          if (isEarlier) checkTemplates(newest);
        });
  if (refusal !== undefined)
    return `Part of its template or environment is ignored, and would now be refused: ${refusal}`;
  if (!isEarlier) return undefined;
  let difference: Path | undefined;
  const undefinable = refusalOf(() => {
    difference = firstDifference(
      definitionOf(core, stack, content),
      definitionOf(core, stack, newest),
    );
  });
  if (undefinable !== undefined)
    return 'Its parameters or conditions would now be refused; `pileus stack plan` with a changed template says why';
  return difference && `${pathText(difference)} was evaluated to another value than Heat gives`;
}

function refusalOf(check: () => void): string | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (isFailure(error, 'invalid') && !isLimit(error)) return error.message;
    throw error;
  }
}

/** Compares only values that do not depend on a resource. */
function firstDifference(before: StackDefinition, after: StackDefinition): Path | undefined {
  const differs = (path: Path, one: Value | undefined, other: Value | undefined) =>
    !isEqual(outcomeOf(before, one, path), outcomeOf(after, other, path));
  for (const name of new Set([...before.resources.keys(), ...after.resources.keys()])) {
    const [one, other] = [before.resources.get(name), after.resources.get(name)];
    if (one === undefined || one.standsFor !== other?.standsFor) return ['resources', name];
    for (const [key, value] of Object.entries(one.properties)) {
      const path = ['resources', name, 'properties', key];
      // A string property gets the same text from `2.0` as from "2.0".
      const written = at(other.properties, key);
      if (typeof value === 'string' && !isMap(written)) continue;
      if (differs(path, value, written)) return path;
    }
  }
  for (const [name, { value }] of before.outputs)
    if (differs(['outputs', name], value, after.outputs.get(name)?.value)) return ['outputs', name];
  return undefined;
}

function outcomeOf(definition: StackDefinition, value: Value | undefined, path: Path): Value {
  try {
    return { value: evaluateIn(definition.inputs, value ?? null, unknownResources, path) };
  } catch (error) {
    if (error instanceof UnknownValue) return 'unknown';
    if (isFailure(error, 'invalid') && !isLimit(error)) return 'refused';
    throw error;
  }
}
