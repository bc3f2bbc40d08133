/** Finds a resource's type: a built-in type, or a template among the stack's files. */
import { isFailure } from '#common';
import type { ResourceDefinition } from '../template/definition.ts';
import { isLimit, type ProblemCode, problem } from '../template/problem.ts';
import { resourceTypes } from '../types/all.ts';
import { interfaceOf, type TemplateInterface, templateType } from '../types/heat/stacks.ts';
import type { ResourceType } from '../types/type.ts';

type Files = Readonly<Record<string, string>>;

interface Unreadable {
  readonly why: string;
  readonly code: ProblemCode;
  readonly path: string | undefined;
}

export type Interfaces = ReadonlyMap<string, TemplateInterface | Unreadable>;

/** Jobs parse the templates, and cache here the interfaces that `typeOf` needs. */
const interfaceCache = new WeakMap<Files, Map<string, TemplateInterface | Unreadable>>();

function interfacesIn(files: Files) {
  return interfaceCache.getOrInsertComputed(files, () => new Map());
}

export function cacheInterfaces(files: Files, interfaces: Interfaces): void {
  for (const [name, one] of interfaces) interfacesIn(files).set(name, one);
}

const isFile = (files: Files, name: string) =>
  !resourceTypes.has(name) && Object.hasOwn(files, name);

/** The types among `names` that are files and are not cached yet. */
export const uncachedTypes = (files: Files, names: readonly string[]): string[] =>
  [...new Set(names)].filter((name) => isFile(files, name) && !interfacesIn(files).has(name));

export const interfacesOf = (files: Files, names: readonly string[]): Interfaces =>
  new Map(names.filter((name) => isFile(files, name)).map((name) => [name, read(files, name)]));

function read(files: Files, name: string): TemplateInterface | Unreadable {
  const known = interfacesIn(files);
  try {
    return known.get(name) ?? remember(interfaceOf(files[name] ?? ''));
  } catch (error) {
    if (!isFailure(error, 'invalid') || isLimit(error)) throw error;
    const path = error.facts.path?.toString();
    return remember({ why: error.message, code: error.code as ProblemCode, path });
  }

  function remember(result: TemplateInterface | Unreadable) {
    known.set(name, result);
    return result;
  }
}

export function typeOf(
  { type, standsFor }: Pick<ResourceDefinition, 'type' | 'standsFor'>,
  files: Files,
): ResourceType {
  const known = resourceTypes.get(standsFor);
  if (known !== undefined) return known;
  const source = Object.hasOwn(files, standsFor) ? files[standsFor] : undefined;
  if (source === undefined)
    throw problem(
      /^(https?|file):|\.(yaml|template)$/.test(standsFor)
        ? `Could not fetch remote template "${standsFor}": it is not among the files. Add it to "files"`
        : `The Resource Type (${type}) could not be found.`,
    );
  const result = read(files, standsFor);
  if ('why' in result) throw problem(result.why, result.code, result.path?.split('.'));
  return templateType(type, source, result);
}
