/** Refuses template parts that evaluation would skip. Stored templates are not checked again. */
import { isCloudFormation } from '../cloud-formation.ts';
import { resourceKeys } from '../definition.ts';
import { functionIn } from '../language.ts';
import { isTrue, type Parameter } from '../parameters.ts';
import { type Path, problem, withErrorLine, withErrorPath, withTypingHint } from '../problem.ts';
import type { Template } from '../template.ts';
import { at, isEqual, isList, isMap, textOf } from '../value.ts';
import type { Value, ValueMap } from '../value-types.ts';
import { checkCloudFormation } from './check-cloud-formation.ts';
import { checkCalls, checkCondition } from './check-functions.ts';

export function checkTemplate(template: Template): void {
  const { data, version } = template;
  try {
    template.checkText();
    if (isCloudFormation(data)) checkCloudFormation(data);
    const declared = at(data, 'parameters');
    for (const [name, parameter] of template.parameters)
      within(['parameters', name], () =>
        checkParameter(parameter, isMap(declared) ? declared : {}),
      );
    for (const [name, condition] of Object.entries(template.conditions))
      checkCondition(condition, version, ['conditions', name]);
    for (const [name, resource] of Object.entries(template.resources))
      within(['resources', name], () => checkResource(name, resource, template));
    for (const section of ['resources', 'outputs'] as const)
      for (const [name, entry] of Object.entries(template[section]))
        for (const [key, value] of Object.entries(isMap(entry) ? entry : {}))
          (key === 'condition' ? checkCondition : checkCalls)(value, version, [section, name, key]);
  } catch (error) {
    throw withTypingHint(withErrorLine(error, template.lineOf), template.source);
  }
}

function within(path: Path, check: () => void): void {
  try {
    check();
  } catch (error) {
    throw withErrorPath(error, path);
  }
}

const constrainedTypes = {
  range: ['number'],
  modulo: ['number'],
  length: ['string', 'comma_delimited_list', 'json'],
  allowed_pattern: ['string'],
  allowed_values: ['string', 'number', 'boolean', 'comma_delimited_list'],
  custom_constraint: ['string', 'number', 'boolean', 'comma_delimited_list'],
};

function checkParameter({ name, type, constraints }: Parameter, declared: ValueMap): void {
  const declaration = at(declared, name);
  for (const flag of ['hidden', 'immutable'])
    checkFlag(flag, isMap(declaration) ? declaration : {});
  for (const [kind, types] of Object.entries(constrainedTypes))
    if (!types.includes(type) && constraints.some((constraint) => kind in constraint))
      throw problem(`${kind} constraint invalid for ${type}`);
}

function checkFlag(flag: string, declaration: ValueMap): void {
  const value = at(declaration, flag) ?? false;
  if (!isTrue(value) && !/^(?:false|no|off|0|n|f)$/i.test(textOf(value)))
    throw problem(`"${flag}" must be true or false, not "${textOf(value)}"`);
}

/** Also checks a resource whose condition is false, or the error would appear only later. */
function checkResource(name: string, declaration: Value, { version }: Template): void {
  if (!isMap(declaration) || typeof at(declaration, 'type') !== 'string')
    throw problem('Each resource must contain a type key.');
  const odd = Object.keys(declaration).filter((key) => !resourceKeys(version.date).includes(key));
  if (odd.length > 0)
    throw problem(`Invalid keyword(s) inside a resource definition: ${odd.join(', ')}`);
  for (const key of ['properties', 'metadata', 'update_policy']) {
    const value = at(declaration, key) || {};
    if (!isMap(value) && !isEqual(value, []))
      throw problem(`Resource ${name} ${key} type must be object`);
  }
  const id = at(declaration, 'external_id');
  // An empty id would be read as absent, and create the resource instead of referring to it.
  if (id === null || isList(id) || (isMap(id) && functionIn(id, version) === undefined))
    throw problem(`Resource ${name} external_id type must be string`);
}
