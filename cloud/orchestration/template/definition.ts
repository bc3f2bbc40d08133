/**
 * Builds a stack's definition from its template, environment and files: the resources, their
 * dependencies and the outputs. Conditions are evaluated here. Properties stay unevaluated until
 * their dependencies exist.
 */
import type { Failure } from '#common';
import type { Edition } from './edition.ts';
import { type Environment, typeFor } from './environment.ts';
import {
  evaluate,
  evaluateCondition,
  functionIn,
  type Language,
  type Scope,
  UnknownValue,
} from './language.ts';
import { limitExceeded, spend } from './meter.ts';
import { resolveParameters } from './parameters.ts';
import { type Path, problem, withErrorLine, withErrorPath, withTypingHint } from './problem.ts';
import { lineIn, type Template } from './template.ts';
import { at, isList, isMap, textOf } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';
import { languageNamed, languageNameOf } from './versions.ts';

export type DeletionPolicy = 'Delete' | 'Retain' | 'Snapshot';

export interface ResourceDefinition {
  readonly name: string;
  readonly type: string;
  /** The type after the resource registry is applied. */
  readonly standsFor: string;
  readonly properties: ValueMap;
  readonly metadata: Value;
  readonly deletionPolicy: DeletionPolicy;
  readonly updatePolicy: Value;
  readonly description: string;
  /** The id of an existing resource that the stack only reads. */
  readonly externalId: Value;
  readonly requires: ReadonlySet<string>;
}

export interface OutputDefinition {
  readonly name: string;
  readonly description: string;
  readonly value: Value;
}

/** The inputs of intrinsic functions, other than resources. */
export interface Inputs {
  readonly language: string;
  readonly edition: Edition;
  readonly parameters: ReadonlyMap<string, Value>;
  readonly files: Readonly<Record<string, string>>;
  readonly conditions: ReadonlyMap<string, boolean>;
  readonly facade: ValueMap;
}

/** Data only, so that it can come from another thread. */
export interface StackDefinition {
  readonly template: Omit<Template, 'version' | 'lineOf' | 'checkText'>;
  readonly parameters: ReadonlyMap<string, Value>;
  readonly resources: ReadonlyMap<string, ResourceDefinition>;
  readonly outputs: ReadonlyMap<string, OutputDefinition>;
  readonly inputs: Inputs;
}

export type ResourceScope = Pick<Scope, 'reference' | 'attribute'>;

export interface StackIdentity {
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  readonly region: string;
}

export interface DefinitionParts {
  readonly template: Template;
  readonly environment: Environment;
  readonly files: Readonly<Record<string, string>>;
  readonly place: StackIdentity;
  /** For a nested stack: the values of its parent resource. */
  readonly facade?: ValueMap;
}

/** For one template. The setting `resourcesPerStack` also counts nested stacks. */
export const resourcesMax = 1_000;

export const tooManyResources = (max: number): Failure =>
  limitExceeded(
    `Maximum resources per stack exceeded: a stack and its nested stacks may have ${max}.`,
  );

const resourceValues = 30;

export const resourceKeys = (date: string): readonly string[] => [
  ...['type', 'properties', 'metadata', 'description'],
  ...['depends_on', 'deletion_policy', 'update_policy'],
  ...(date < '2016-10-14' ? [] : ['external_id', 'condition']),
];

/** A scope in which every resource is unknown, for conditions and for validation. */
export const unknownResources: ResourceScope = {
  reference: (name) => {
    throw new UnknownValue(`The resource ${name}`);
  },
  attribute: (name) => {
    throw new UnknownValue(`The resource ${name}`);
  },
};

export function defineStack(parts: DefinitionParts): StackDefinition {
  const { template } = parts;
  try {
    return new Definer(parts).whole();
  } catch (error) {
    throw withTypingHint(withErrorLine(error, template.lineOf), template.source);
  }
}

export const evaluateIn = (
  inputs: Inputs,
  value: Value,
  resources: ResourceScope,
  path: Path,
): Value => evaluate(value, scopeOf(inputs, resources), languageNamed(inputs.language), path);

/** Adds the line number to an error. It may parse the template, so call it only within a job. */
export const withDefinitionLine = (
  { template: { source, edition } }: StackDefinition,
  error: unknown,
) =>
  withErrorLine(error, (path) =>
    typeof source === 'string' ? lineIn(source, edition, path) : undefined,
  );

function scopeOf(inputs: Inputs, resources: ResourceScope): Scope {
  const { edition, parameters, files, conditions, facade } = inputs;
  return {
    ...resources,
    edition,
    parameter: (name) => {
      const value = parameters.get(name);
      if (value !== undefined) return value;
      throw problem(`The Parameter (${name}) was not provided.`, 'parameter-missing');
    },
    file: (name) => {
      const text = Object.hasOwn(files, name) ? files[name] : undefined;
      if (text !== undefined) return text;
      throw problem(`No content found in the "files" section for get_file path: ${name}`);
    },
    condition: (name) => {
      const isTrue = conditions.get(name);
      if (isTrue !== undefined) return isTrue;
      throw problem(`Invalid condition "${name}"`);
    },
    facade: (what) => at(facade, what) ?? null,
  };
}

class Definer {
  private readonly parts: DefinitionParts;
  private readonly language: Language;
  private readonly parameters: ReadonlyMap<string, Value>;
  private readonly inputs: Inputs;
  private readonly scope: Scope;
  private readonly decided = new Map<string, boolean | 'deciding'>();

  constructor(parts: DefinitionParts) {
    this.parts = parts;
    this.language = parts.template.version;
    const { parameters, parameter_defaults: defaults } = parts.environment;
    const { id, name, projectId, region } = parts.place;
    this.parameters = new Map([
      ['OS::stack_id', id],
      ['OS::project_id', projectId],
      ['OS::stack_name', name],
      ['OS::region', region],
      ...resolveParameters(
        parts.template.parameters,
        { parameters, defaults },
        parts.template.edition,
      ),
    ]);
    this.inputs = {
      language: languageNameOf(parts.template.version),
      edition: parts.template.edition,
      parameters: this.parameters,
      files: parts.files,
      facade: parts.facade ?? {},
      conditions: new Map(),
    };
    this.scope = {
      ...scopeOf(this.inputs, unknownResources),
      condition: (name) => this.condition(name),
    };
  }

  whole(): StackDefinition {
    const { version: _, lineOf: _lineOf, checkText: _checkText, ...template } = this.parts.template;
    const names = Object.keys(template.conditions);
    const conditions = new Map(names.map((name) => [name, this.condition(name)]));
    const resources = this.resources();
    return {
      template,
      resources,
      parameters: this.parameters,
      outputs: this.outputs(resources),
      inputs: { ...this.inputs, conditions },
    };
  }

  private condition(name: string): boolean {
    const known = this.decided.get(name);
    const path = ['conditions', name];
    if (known === 'deciding')
      throw problem(`Circular definition for condition "${name}"`, undefined, path);
    if (known !== undefined) return known;
    const expression = at(this.parts.template.conditions, name);
    if (expression === undefined) throw problem(`Invalid condition "${name}"`);
    if (typeof expression !== 'boolean' && !isMap(expression))
      throw problem(
        `The definition of condition "${name}" is invalid: ${textOf(expression)}`,
        undefined,
        path,
      );
    this.decided.set(name, 'deciding');
    const isTrue = this.holds(expression, path);
    this.decided.set(name, isTrue);
    return isTrue;
  }

  private holds(value: Value, path: Path): boolean {
    return evaluateCondition(value, this.scope, this.language, path);
  }

  private resources(): ReadonlyMap<string, ResourceDefinition> {
    const snippets = Object.entries(this.parts.template.resources);
    if (snippets.length > resourcesMax)
      throw problem(
        `Request limit exceeded: Maximum resources per stack exceeded (${resourcesMax}).`,
        'request-limit',
        ['resources'],
      );
    const all = new Map<string, ResourceDefinition>();
    for (const [name, one] of snippets) {
      const path = ['resources', name];
      try {
        if (/[/\0]/.test(name) || name.length > 255)
          throw problem(`Invalid resource name "${name}". Use at most 255 characters, without "/"`);
        if (!isMap(one)) throw problem(`Each resource must contain a type key.`);
        const condition = at(one, 'condition');
        if (condition !== undefined && !this.holds(condition, [...path, 'condition'])) continue;
        all.set(name, this.resource(name, one));
      } catch (error) {
        throw withErrorPath(error, path);
      }
    }
    for (const { name, requires } of all.values())
      for (const other of requires)
        if (!all.has(other))
          throw problem(
            `The specified reference "${other}" (in ${name}) is incorrect.`,
            'template-reference',
            ['resources', name],
          );
    refuseCycles(all);
    return all;
  }

  private resource(name: string, snippet: ValueMap): ResourceDefinition {
    const { version, edition } = this.parts.template;
    spend(resourceValues);
    const known = resourceKeys(version.date);
    const odd = Object.keys(snippet).find((key) => !known.includes(key));
    if (odd !== undefined) throw problem(`Invalid keyword(s) inside a resource definition: ${odd}`);
    const type = at(snippet, 'type');
    if (typeof type !== 'string') throw problem('Each resource must contain a type key.');
    const path = ['resources', name];
    const properties = at(snippet, 'properties') ?? {};
    // An `if` that returns a map is itself a map, so it passes this test.
    if (!isMap(properties))
      throw problem(`Resource ${name} properties type must be map`, undefined, [
        ...path,
        'properties',
      ]);
    const chosen = this.chosen(properties);
    if (edition > 1 && chosen !== null && chosen !== '' && !isMap(chosen))
      throw problem(`Resource ${name} properties type must be map`);
    const metadata = at(snippet, 'metadata') ?? {};
    const requires = new Set<string>([
      ...this.dependsOn(at(snippet, 'depends_on')),
      ...this.needs([chosen, metadata]),
    ]);
    return {
      name,
      type,
      properties: isMap(chosen) ? chosen : {},
      metadata,
      requires,
      standsFor: typeFor(this.parts.environment.resource_registry, type, name, edition),
      deletionPolicy: this.deletionPolicy(at(snippet, 'deletion_policy')),
      updatePolicy: at(snippet, 'update_policy') ?? {},
      description: textOf(at(snippet, 'description') ?? ''),
      externalId: at(snippet, 'external_id') ?? null,
    };
  }

  /** Resolves a function that stands for the whole map, as in `properties: {if: […]}`. */
  private chosen(properties: ValueMap): Value {
    const call = functionIn(properties, this.language);
    if (call === undefined) return properties;
    if (call.name !== 'if' || !isList(call.given))
      return evaluate(properties, this.scope, this.language, ['properties']);
    const [condition = null, yes = {}, no = {}] = call.given;
    const branch = this.holds(condition, ['properties', 'if']) ? yes : no;
    return isMap(branch) ? this.chosen(branch) : branch;
  }

  private dependsOn(input: Value | undefined): string[] {
    const names = input === undefined || input === null ? [] : isList(input) ? input : [input];
    spend(2 * names.length);
    return names.map(textOf).filter((name) => {
      const other = at(this.parts.template.resources, name);
      if (other === undefined)
        throw problem(
          `The specified reference "${name}" (in depends_on) is incorrect.`,
          'template-reference',
        );
      // A dependency whose condition is false is dropped.
      const condition = isMap(other) ? at(other, 'condition') : undefined;
      return condition === undefined || this.holds(condition, ['resources', name, 'condition']);
    });
  }

  private deletionPolicy(input: Value | undefined): DeletionPolicy {
    if (input === undefined || input === null) return 'Delete';
    const value = evaluate(input, this.scope, this.language, ['deletion_policy']);
    const policy = (['Delete', 'Retain', 'Snapshot'] as const).find(
      (one) => one === value || one.toLowerCase() === value,
    );
    if (policy === undefined) throw problem(`Invalid deletion policy "${textOf(value)}"`);
    return policy;
  }

  /** The resources that a value refers to in its active branches. */
  private needs(value: Value): string[] {
    spend(1);
    if (isList(value)) return value.flatMap((one) => this.needs(one));
    if (!isMap(value)) return [];
    const call = functionIn(value, this.language);
    if (call === undefined) return Object.values(value).flatMap((one) => this.needs(one));
    const { name, given } = call;
    if (name === 'if' && isList(given)) {
      const [condition = null, yes = null, no = null] = given;
      return this.needs(this.holds(condition, [name]) ? yes : no);
    }
    const within = this.needs(given);
    if (name !== 'get_resource' && name !== 'get_attr') return within;
    const named = isList(given) ? given[0] : given;
    if (named === undefined || named === null) return within;
    const resource = this.named(named);
    return resource === undefined ? within : [...within, resource];
  }

  /** Undefined for a name that itself depends on a resource. */
  private named(value: Value): string | undefined {
    try {
      return textOf(evaluate(value, this.scope, this.language, []));
    } catch (error) {
      if (error instanceof UnknownValue) return undefined;
      throw error;
    }
  }

  private outputs(
    resources: ReadonlyMap<string, ResourceDefinition>,
  ): ReadonlyMap<string, OutputDefinition> {
    const all = new Map<string, OutputDefinition>();
    for (const [name, input] of Object.entries(this.parts.template.outputs)) {
      const path = ['outputs', name];
      if (!isMap(input) || at(input, 'value') === undefined)
        throw problem('Each output must contain a value key.', undefined, path);
      const odd = Object.keys(input).find(
        (key) => !['description', 'value', 'condition'].includes(key),
      );
      if (odd !== undefined)
        throw problem(
          `"${odd}" is not a valid keyword inside a output definition`,
          undefined,
          path,
        );
      const condition = at(input, 'condition');
      const there = condition === undefined || this.holds(condition, [...path, 'condition']);
      const value = there ? (at(input, 'value') ?? null) : null;
      for (const needed of this.needs(value))
        if (!resources.has(needed) && at(this.parts.template.resources, needed) === undefined)
          throw problem(
            `The specified reference "${needed}" (in ${name}) is incorrect.`,
            'template-reference',
            path,
          );
      all.set(name, {
        name,
        value,
        description: textOf(at(input, 'description') ?? 'No description given'),
      });
    }
    return all;
  }
}

function refuseCycles(all: ReadonlyMap<string, Pick<ResourceDefinition, 'requires'>>): void {
  const done = new Set<string>();
  const ancestors: string[] = [];
  const visit = (name: string): void => {
    if (done.has(name)) return;
    const from = ancestors.indexOf(name);
    if (from >= 0)
      throw problem(
        `Circular Dependency Found: ${[...ancestors.slice(from), name].join(' -> ')}`,
        'dependency-circle',
        ['resources', name],
      );
    ancestors.push(name);
    for (const other of all.get(name)?.requires ?? []) visit(other);
    ancestors.pop();
    done.add(name);
  };
  for (const name of all.keys()) visit(name);
}
