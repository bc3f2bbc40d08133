/** Resolves the references and attributes that `jobs/evaluate.ts` needs, each of them once. */
import { compute } from '../jobs/compute.ts';
import { checkJob, evaluateJob, type ResourceLookup } from '../jobs/evaluate.ts';
import { withLine } from '../jobs/read-stack.ts';
import { currentOf } from '../plan/order.ts';
import type { StackView } from '../stack-model/view.ts';
import type { ResourceDefinition } from '../template/definition.ts';
import { select } from '../template/functions/lookup.ts';
import { UnknownValue } from '../template/language.ts';
import { isLimit, type Path, problem } from '../template/problem.ts';
import { isList, isMap, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { resourceTypes } from '../types/all.ts';
import type { ResourceType } from '../types/type.ts';
import { LiveResource } from './live-resource.ts';
import type { ResourceRecord } from './resource-record.ts';
import { authorOf, tokenFor } from './rights.ts';
import { typeOf } from './types.ts';

export interface TypedResource {
  readonly resource: LiveResource;
  readonly type: ResourceType;
}

export class StackValues {
  protected readonly view: StackView;
  readonly token: () => Promise<string>;
  private readonly current: ReadonlyMap<string, ResourceRecord>;
  private readonly attributes = new Map<string, Promise<Value>>();
  private readonly lives = new Map<string, TypedResource>();

  private readonly willChange: (name: string, what: 'reference' | 'attribute') => boolean;

  /** `token` defaults to the author's. `willChange` marks values that are unknown in a plan. */
  constructor(
    view: StackView,
    token?: string | (() => Promise<string>),
    willChange: (name: string, what: 'reference' | 'attribute') => boolean = () => false,
  ) {
    this.view = view;
    this.token =
      typeof token === 'string'
        ? async () => token
        : (token ?? (() => tokenFor(view.core, authorOf(view), view.stack)));
    this.willChange = willChange;
    this.current = currentOf(view.records);
  }

  /** A plan passes its own `definition`. */
  async resolve(value: Value, path: Path, definition = this.view.definition): Promise<Value> {
    if (!isList(value) && !isMap(value)) return value;
    const { inputs } = definition;
    const answers = new Map<string, Value | undefined>();
    const failures = new Map<string, unknown>();
    for (;;) {
      const result = await compute(this.view, evaluateJob, { inputs, value, path, answers }).catch(
        async (error) => Promise.reject(await withLine(this.view, definition, error)),
      );
      if ('value' in result) return result.value;
      if ('failed' in result) throw failures.get(result.failed);
      for (const [key, question] of result.questions)
        try {
          answers.set(key, await this.answer(question));
        } catch (error) {
          if (isLimit(error)) throw error;
          // The failure matters only if the evaluation reaches this lookup.
          answers.set(key, undefined);
          failures.set(key, error);
        }
    }
  }

  async checked(
    type: ResourceType,
    { name, standsFor }: ResourceDefinition,
    input: ValueMap,
    unknown: ReadonlySet<string> = new Set(),
  ): Promise<ValueMap> {
    const known = resourceTypes.has(standsFor) ? standsFor : type.properties;
    return await compute(this.view, checkJob, { type: known, name, given: input, unknown });
  }

  private async answer({ resource, path }: ResourceLookup): Promise<Value> {
    if (
      this.willChange(resource, path === null ? 'reference' : 'attribute') ||
      (this.willChange(resource, 'attribute') && this.liveOf(resource).type.isReferenceMutable)
    )
      throw new UnknownValue(`The resource ${resource}`);
    return path === null ? this.reference(resource) : await this.attribute(resource, path);
  }

  liveOf(name: string): TypedResource {
    return this.lives.getOrInsertComputed(name, () => this.newLive(name));
  }

  protected newLive(name: string): TypedResource {
    const record = this.current.get(name);
    if (record === undefined) throw new UnknownValue(`The resource ${name}`);
    const around = {
      core: this.view.core,
      stack: this.view.stack,
      siblings: this.view.records,
      content: this.view.content,
      evaluation: this,
    };
    const properties = record.state.applied ?? record.state.wanted;
    const type = typeOf(
      { type: record.row.type, standsFor: record.row.stands_for },
      this.view.content.files,
    );
    return { type, resource: new LiveResource(record, around, properties) };
  }

  within(nested: StackView): StackValues {
    return new StackValues(nested, this.token);
  }

  reference(name: string): Value {
    const { type, resource } = this.liveOf(name);
    return type.reference === undefined ? (resource.physicalId ?? null) : type.reference(resource);
  }

  async attribute(name: string, path: readonly Value[]): Promise<Value> {
    const { type, resource } = this.liveOf(name);
    const [first, ...rest] = path;
    // Only group types use the rest of the path.
    const key = JSON.stringify([name, type.anyAttribute === true ? path : path.slice(0, 1)]);
    const whole = this.attributes.getOrInsertComputed(key, () =>
      first === undefined
        ? allAttributesOf(type, resource)
        : one(type, resource, textOf(first), rest),
    );
    return select(await whole, rest, null);
  }
}

async function one(
  type: ResourceType,
  resource: LiveResource,
  name: string,
  rest: readonly Value[],
): Promise<Value> {
  if (name === 'show') return (await type.show?.(resource)) ?? null;
  if (!Object.hasOwn(type.attributes, name) && type.anyAttribute !== true)
    throw problem(
      `The Referenced Attribute (${resource.name} ${name}) is incorrect.`,
      'template-attribute',
    );
  return (await type.attribute?.(resource, name, rest)) ?? null;
}

/** An attribute that cannot be read is null, and does not affect the others. */
export async function allAttributesOf(
  type: ResourceType,
  resource: LiveResource,
): Promise<ValueMap> {
  const shown = await type.show?.(resource);
  if (isMap(shown)) return shown;
  const entries = Object.keys(type.attributes).map(async (name): Promise<[string, Value]> => {
    try {
      return [name, (await type.attribute?.(resource, name, [])) ?? null];
    } catch (error) {
      if (isLimit(error)) throw error;
      return [name, null];
    }
  });
  return Object.fromEntries(await Promise.all(entries));
}
