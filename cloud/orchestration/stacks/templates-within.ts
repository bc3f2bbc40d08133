/** The templates of a stack: its own, and those among its files that it uses, directly or through another. */
import { isFailure } from '#common';
import { editionOf } from '../template/edition.ts';
import { registryWithin, typeFor } from '../template/environment.ts';
import { inFile } from '../template/problem.ts';
import { readTemplate, type Template } from '../template/template.ts';
import { at, isList, isMap, type Value, type ValueMap } from '../template/value.ts';
import type { Content } from './content.ts';

/** Calls `visit` once for each template. A problem in a nested one names its file. */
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
      for (const [resource, given] of Object.entries(template.resources))
        for (const named of namedBy(given, (type) => typeFor(registry, type, resource, edition))) {
          const text = Object.hasOwn(files, named) ? files[named] : undefined;
          if (text === undefined || seen.has(named)) continue;
          seen.add(named);
          waiting.push([named, text, registryWithin(registry, resource, edition)]);
        }
    } catch (error) {
      throw file !== undefined && isFailure(error, 'invalid') ? inFile(error, file) : error;
    }
  }
}

/** A resource's own type, the types of a group's members, and the template of an `OS::Heat::Stack`. */
function namedBy(resource: Value | undefined, standsFor: (type: string) => string): string[] {
  const type = isMap(resource) ? at(resource, 'type') : undefined;
  if (!isMap(resource) || typeof type !== 'string') return [];
  const properties = at(resource, 'properties');
  const {
    template,
    resource_def,
    resource: member,
    resources,
  } = isMap(properties) ? properties : {};
  const own = standsFor(type);
  if (!own.startsWith('OS::Heat::')) return [own];
  const file = own === 'OS::Heat::Stack' && isMap(template) ? at(template, 'get_file') : undefined;
  const chained = own === 'OS::Heat::ResourceChain' && isList(resources) ? resources : [];
  return [
    ...(typeof file === 'string' ? [file] : []),
    ...chained.filter((one) => typeof one === 'string').map(standsFor),
    ...namedBy(resource_def ?? member, standsFor),
  ];
}
