/** Evaluates template values from parameters and files alone, before a stack exists. */
import { unknownResources } from './definition.ts';
import type { Environment } from './environment.ts';
import { evaluate, type Scope, UnknownValue } from './language.ts';
import type { Template } from './template.ts';
import { at } from './value.ts';
import type { ValueMap } from './value-types.ts';

/** Omits the values that are not known yet. */
export function knownValuesOf(
  values: ValueMap,
  template: Template,
  { parameters, parameter_defaults: defaults }: Environment,
  files: Readonly<Record<string, string>>,
): ValueMap {
  const unknown = (what: string): never => {
    throw new UnknownValue(what);
  };
  const scope: Scope = {
    ...unknownResources,
    edition: template.edition,
    parameter: (name) =>
      at(parameters, name) ??
      at(defaults, name) ??
      template.parameters.get(name)?.default ??
      unknown(`The parameter ${name}`),
    file: (name) =>
      (Object.hasOwn(files, name) ? files[name] : undefined) ?? unknown(`The file ${name}`),
    condition: (name) => unknown(`The condition ${name}`),
    facade: (what) => unknown(`The ${what} of the parent resource`),
  };
  return Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) => {
      try {
        return [[name, evaluate(value, scope, template.version, ['properties', name])]];
      } catch (error) {
        if (error instanceof UnknownValue) return [];
        throw error;
      }
    }),
  );
}
