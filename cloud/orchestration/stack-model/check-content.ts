/** Validates the templates of a request, and compares them with the stored ones. */

import type { Content } from '../core.ts';
import { checkTemplate } from '../template/checks/check-template.ts';
import { resourcesMax } from '../template/definition.ts';
import { typeFor } from '../template/environment.ts';
import { problem, unlessInvalid, withErrorLine, withErrorPath } from '../template/problem.ts';
import type { Template } from '../template/template.ts';
import { at, isEqual, isMap, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { parseYaml } from '../template/yaml.ts';
import { resourceTypes } from '../types/all.ts';
import { refuseUnknownConstraints } from './named-resources.ts';
import { visitTemplates } from './nested-templates.ts';

export function checkTemplates(content: Content): void {
  visitTemplates(content, (template) => {
    checkTemplate(template);
    try {
      refuseUnknownConstraints(template);
      refuseUnusedPolicies(template, content.environment.resource_registry);
    } catch (error) {
      throw withErrorLine(error, template.lineOf);
    }
  });
}

/** A template resource may read its `update_policy` with `resource_facade`. */
function refuseUnusedPolicies({ resources }: Template, registry: ValueMap): void {
  for (const [name, snippet] of Object.entries(resources).slice(0, resourcesMax)) {
    if (!isMap(snippet)) continue;
    const policy = at(snippet, 'update_policy');
    const [first] = Object.keys(isMap(policy) ? policy : {});
    const type = resourceTypes.get(typeFor(registry, textOf(at(snippet, 'type') ?? ''), name));
    if (first === undefined || type === undefined || type.policies || type.anyProperty) continue;
    throw withErrorPath(problem(`Unknown Property ${first}: ${type.name} has no update policy`), [
      ...['resources', name, 'update_policy'],
    ]);
  }
}

const versionKey = /heat_template_version|(?:AWS|Heat)TemplateFormatVersion/;

export const isTemplateText = (text: string): boolean => versionKey.test(text);

/** Whether two YAML or JSON documents have the same value, regardless of formatting. */
export function isSameDocument(one: Value, other: Value | undefined): boolean {
  if (one === other || other === undefined) return one === other;
  const read = (source: Value) => (typeof source === 'string' ? parseYaml(source).value : source);
  const isSame = unlessInvalid(() => {
    const value = read(one);
    return isMap(value) && isEqual(value, read(other));
  });
  return isSame ?? false;
}
