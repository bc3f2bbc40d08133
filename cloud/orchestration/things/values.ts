/**
 * What templates ask of resources that are there. Functions are pure and cannot wait: where one needs an attribute that nobody has asked
 * for yet, it gives up, the attribute is asked for, and the value is made again.
 */

import { currentOf } from '../plan/order.ts';
import type { StackView } from '../stacks/view.ts';
import type { ResourceScope } from '../template/definition.ts';
import { select } from '../template/functions/lookup.ts';
import { Unknown } from '../template/language.ts';
import { type Path, problem } from '../template/problem.ts';
import { isMap, jsonOf, textOf, type Value, type ValueMap } from '../template/value.ts';
import type { ResourceType } from '../types/type.ts';
import { LiveThing } from './live-thing.ts';
import { authorOf, tokenFor } from './rights.ts';
import type { ThingRecord } from './state.ts';
import { typeOf } from './types.ts';

class Needed extends Error {
  readonly resource: string;
  readonly path: readonly Value[];

  constructor(resource: string, path: readonly Value[]) {
    super('An attribute is needed');
    this.resource = resource;
    this.path = path;
  }
}

export class StackValues {
  protected readonly view: StackView;
  protected readonly token: () => Promise<string>;
  private readonly current: ReadonlyMap<string, ThingRecord>;
  private readonly attributes = new Map<string, Value>();

  private readonly willChange: (name: string, what: 'reference' | 'attribute') => boolean;

  /** `token` of whoever asks; without it, the author's. `willChange`: what nobody knows before a change is done. */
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
    this.current = currentOf(view.things);
  }

  /** Of another definition, where one is planned. */
  async resolve(value: Value, path: Path, definition = this.view.definition): Promise<Value> {
    const scope: ResourceScope = {
      reference: (name) => {
        if (this.willChange(name, 'reference')) throw new Unknown(`The resource ${name}`);
        return this.reference(name);
      },
      attribute: (name, wanted) => {
        if (this.willChange(name, 'attribute')) throw new Unknown(`The resource ${name}`);
        return this.known(name, wanted);
      },
    };
    for (;;) {
      try {
        return definition.evaluate(value, scope, path);
      } catch (error) {
        if (!(error instanceof Needed)) throw error;
        const { resource, path: wanted } = error;
        this.attributes.set(keyOf(resource, wanted), await this.attribute(resource, wanted));
      }
    }
  }

  liveOf(name: string): { readonly thing: LiveThing; readonly type: ResourceType } {
    const record = this.current.get(name);
    if (record === undefined) throw new Unknown(`The resource ${name}`);
    const around = {
      ...{
        core: this.view.core,
        stack: this.view.stack,
        siblings: this.view.things,
        content: this.view.content,
      },
      evaluation: { token: this.token, within: (nested: StackView) => this.within(nested) },
    };
    const properties = record.state.applied ?? record.state.wanted;
    const type = typeOf(
      { type: record.row.type, standsFor: record.row.stands_for },
      this.view.content.files,
    );
    return { type, thing: new LiveThing(record, around, properties) };
  }

  protected within(nested: StackView): StackValues {
    return new StackValues(nested, this.token);
  }

  reference(name: string): Value {
    const { type, thing } = this.liveOf(name);
    return type.reference === undefined ? (thing.physicalId ?? null) : type.reference(thing);
  }

  private known(name: string, path: readonly Value[]): Value {
    const found = this.attributes.get(keyOf(name, path));
    if (found === undefined) throw new Needed(name, path);
    return found;
  }

  async attribute(name: string, path: readonly Value[]): Promise<Value> {
    const { type, thing } = this.liveOf(name);
    const [first, ...rest] = path;
    if (first === undefined) return await allOf(type, thing);
    return select(await one(type, thing, textOf(first), rest), rest, null);
  }
}

const keyOf = (name: string, path: readonly Value[]): string => `${name} ${jsonOf(path)}`;

async function one(
  type: ResourceType,
  thing: LiveThing,
  name: string,
  rest: readonly Value[],
): Promise<Value> {
  if (name === 'show') return (await type.show?.(thing)) ?? null;
  if (!Object.hasOwn(type.attributes, name) && type.anyAttribute !== true)
    throw problem(
      `The Referenced Attribute (${thing.name} ${name}) is incorrect.`,
      'template-attribute',
    );
  return (await type.attribute?.(thing, name, rest)) ?? null;
}

/** Those that cannot be had are null: the others are no worse for it. */
export async function allOf(type: ResourceType, thing: LiveThing): Promise<ValueMap> {
  const shown = await type.show?.(thing);
  if (isMap(shown)) return shown;
  const entries = Object.keys(type.attributes).map(async (name): Promise<[string, Value]> => {
    try {
      return [name, (await type.attribute?.(thing, name, [])) ?? null];
    } catch {
      return [name, null];
    }
  });
  return Object.fromEntries(await Promise.all(entries));
}
