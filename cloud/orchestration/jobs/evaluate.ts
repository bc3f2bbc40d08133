/**
 * Jobs for an existing stack: evaluating a value, and validating properties.
 *
 * Intrinsic functions cannot wait for a service. An evaluation therefore first returns the resource
 * lookups that it needs, and runs again with their results. Only a `get_attr` in the arguments of
 * another takes a further round.
 */
import { isFailure } from '#common';
import { lookupValues, namesIn } from '../resource-runtime/lookups.ts';
import { knownPropertiesOf, validateProperties } from '../resource-runtime/properties.ts';
import { typeOf } from '../resource-runtime/types.ts';
import {
  evaluateIn,
  type Inputs,
  type ResourceDefinition,
  type ResourceScope,
  type StackDefinition,
} from '../template/definition.ts';
import { functionIn } from '../template/language.ts';
import { spend, spendOn } from '../template/meter.ts';
import { isLimit, type Path } from '../template/problem.ts';
import { at, isList, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { languageNamed } from '../template/versions.ts';
import { resourceTypes } from '../types/all.ts';
import type { Schema } from '../types/schema.ts';
import type { Job } from './job.ts';

export interface ResourceLookup {
  readonly resource: string;
  /** The attribute path; null for the resource's reference. */
  readonly path: readonly Value[] | null;
}

export interface Evaluation {
  readonly inputs: Inputs;
  readonly value: Value;
  readonly path: Path;
  /** Results by lookup key; undefined if the lookup failed. */
  readonly answers: ReadonlyMap<string, Value | undefined>;
}

export type EvaluationResult =
  | { readonly value: Value }
  | { readonly questions: ReadonlyMap<string, ResourceLookup> }
  /** The key of a failed lookup that the value depends on. */
  | { readonly failed: string };

export const evaluateJob: Job<Evaluation, EvaluationResult> = {
  name: 'evaluate',
  run: evaluated,
  narrow: (input) => ({ ...input, inputs: usedBy(input.value, input.inputs) }),
};

class Unanswered extends Error {
  readonly key: string;

  constructor(key: string) {
    super('Template evaluation received no result for a resource lookup');
    this.key = key;
  }
}

function evaluated({ inputs, value, path, answers }: Evaluation): EvaluationResult {
  const questions = new Map<string, ResourceLookup>();
  const answer = (question: ResourceLookup): Value => {
    const key = JSON.stringify([question.resource, question.path]);
    const answer = answers.get(key);
    if (answer !== undefined) return answer;
    spend(questionValues);
    if (!answers.has(key)) questions.set(key, question);
    throw new Unanswered(key);
  };
  const scope: ResourceScope = {
    reference: (resource) => answer({ resource, path: null }),
    attribute: (resource, path) => answer({ resource, path }),
  };
  const evaluate = (one: Value) => evaluateIn(inputs, one, scope, path);
  if (answers.size === 0) evaluateLookups(value, inputs, evaluate);
  if (questions.size > 0) return { questions };
  try {
    return { value: evaluate(value) };
  } catch (error) {
    if (!(error instanceof Unanswered)) throw error;
    if (answers.has(error.key)) return { failed: error.key };
    evaluateLookups(value, inputs, evaluate);
    return { questions };
  }
}

const questionValues = 40;

/** Evaluates the lookups in active branches. The full evaluation reports any errors. */
function evaluateLookups(root: Value, inputs: Inputs, evaluate: (value: Value) => Value): void {
  const language = languageNamed(inputs.language);
  const attempt = (value: Value): Value => {
    try {
      return evaluate(value);
    } catch (error) {
      const isMistake = isFailure(error, 'invalid') && !isLimit(error);
      if (isMistake || error instanceof Unanswered) return null;
      throw error;
    }
  };
  const visit = (value: Value): void => {
    if (!isList(value) && !isMap(value)) return;
    const { name, given } = (isMap(value) && functionIn(value, language)) || {};
    if (name === 'if' && isList(given)) {
      const branch = attempt({ if: [given[0] ?? null, 1, 2] });
      if (typeof branch === 'number') visit(given[branch] ?? null);
      return;
    }
    const items = Object.values(value);
    spend(1 + items.length / 4);
    for (const item of items) visit(item);
    if (name === 'get_attr' || name === 'get_resource') attempt(value);
  };
  visit(root);
}

/** Keeps the parameters and files that a value names, or all if it computes a name. */
function usedBy(root: Value, inputs: Inputs): Inputs {
  const named = { get_param: new Set<Value>(), get_file: new Set<Value>() };
  const containers = new Set([root]);
  for (const value of containers) {
    if (!isList(value) && !isMap(value)) continue;
    for (const item of Object.values(value)) if (typeof item === 'object') containers.add(item);
    for (const [lookup, names] of Object.entries(named)) {
      const argument = isMap(value) ? at(value, lookup) : undefined;
      if (argument !== undefined) names.add(isList(argument) ? (argument[0] ?? null) : argument);
    }
  }
  const only = <T>(all: Iterable<readonly [string, T]>, names: ReadonlySet<Value>) => {
    const isKnown = [...names].every((name) => typeof name === 'string');
    return [...all].filter(([name]) => !isKnown || names.has(name));
  };
  return {
    ...inputs,
    parameters: new Map(only(inputs.parameters, named.get_param)),
    files: Object.fromEntries(only(Object.entries(inputs.files), named.get_file)),
  };
}

export interface PropertyCheck {
  /** The name of a built-in type, or the property schema of a template resource. */
  readonly type: string | Schema;
  readonly name: string;
  readonly given: ValueMap;
  readonly unknown: ReadonlySet<string>;
}

export const checkJob: Job<PropertyCheck, ValueMap> = {
  name: 'check',
  run: ({ type, name, given, unknown }) => {
    const known = typeof type === 'string' ? resourceTypes.get(type) : { properties: type };
    const properties = validateProperties(
      known ?? { properties: {} },
      { name },
      spendOn(given),
      unknown,
    );
    const names = new Set([...namesIn(known?.properties ?? {}, properties)].map(String));
    // The first few lookups are free, because every resource of a stack may have some.
    spend(lookupValues * Math.max(0, names.size - 20));
    return properties;
  },
};

/** Resolves references to resource names, which links groups, policies and alarms. */
export const namedPropertiesJob: Job<
  { readonly definition: StackDefinition; readonly resources: readonly ResourceDefinition[] },
  ReadonlyMap<string, ValueMap>
> = {
  name: 'named-properties',
  run: ({ definition, resources }) => {
    const byName: ResourceScope = { reference: (name) => name, attribute: (name) => name };
    const { files } = definition.inputs;
    return new Map(
      resources.map((one) => [
        one.name,
        knownPropertiesOf(definition, typeOf(one, files), one, byName).properties,
      ]),
    );
  },
};
