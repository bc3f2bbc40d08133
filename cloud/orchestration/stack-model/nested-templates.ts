/** Walks a stack's template and all templates that it uses, directly or indirectly. */

import { isFailure } from '#common';
import type { Content } from '../core.ts';
import { resourcesMax } from '../template/definition.ts';
import { editionOf } from '../template/edition.ts';
import { nestedRegistry, typeFor } from '../template/environment.ts';
import { spend } from '../template/meter.ts';
import { inFile, unlessInvalid } from '../template/problem.ts';
import { readTemplate, type Template } from '../template/template.ts';
import { at, isList, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';

export function visitTemplates(content: Content, visit: (template: Template) => void): void {
  const { files, environment } = content;
  const edition = editionOf(environment);
  const seen = new Set<string>();
  const waiting: [name: string | undefined, source: Value, registry: ValueMap][] = [
    [undefined, content.template, environment.resource_registry],
  ];
  for (const [file, source, registry] of waiting) {
    try {
      const template = readTemplate(source, edition);
      visit(template);
      // A template with more resources is refused when its definition is built.
      for (const [resource, snippet] of Object.entries(template.resources).slice(0, resourcesMax)) {
        const resolveType = (type: string) => typeFor(registry, type, resource, edition);
        for (const used of usedBy(snippet, resolveType)) {
          const name = used.file ?? `resources.${resource}.properties.template`;
          const text = used.text ?? (Object.hasOwn(files, name) ? files[name] : undefined);
          spend(1);
          if (text === undefined || seen.has(text)) continue;
          seen.add(text);
          if (used.isExamined && !unlessInvalid(() => readTemplate(text, edition))) continue;
          waiting.push([name, text, nestedRegistry(registry, resource, edition)]);
        }
      }
    } catch (error) {
      throw file !== undefined && isFailure(error, 'invalid') ? inFile(error, file) : error;
    }
  }
}

/** A possible file name, or an inline template. */
interface Used {
  readonly file?: string;
  readonly text?: string;
  /** The resource's type reports an unreadable template itself, with Heat's message. */
  readonly isExamined?: true;
}

/** Covers a resource's type, a group's member types and an `OS::Heat::Stack`'s template. */
function usedBy(resource: Value | undefined, resolveType: (type: string) => string): Used[] {
  const type = isMap(resource) ? at(resource, 'type') : undefined;
  if (!isMap(resource) || typeof type !== 'string') return [];
  const properties = at(resource, 'properties');
  const {
    template,
    resource_def,
    resource: member,
    resources,
  } = isMap(properties) ? properties : {};
  const own = resolveType(type);
  if (!own.startsWith('OS::Heat::')) return [{ file: own }];
  if (own === 'OS::Heat::Stack' && typeof template === 'string')
    return [{ text: template, isExamined: true }];
  const file = own === 'OS::Heat::Stack' && isMap(template) ? at(template, 'get_file') : undefined;
  const chained = own === 'OS::Heat::ResourceChain' && isList(resources) ? resources : [];
  return [
    ...(typeof file === 'string' ? [{ file, isExamined: true } as const] : []),
    ...chained.filter((one) => typeof one === 'string').map((one) => ({ file: resolveType(one) })),
    ...usedBy(resource_def ?? member, resolveType),
  ];
}
