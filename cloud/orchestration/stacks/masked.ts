/** Values for people to read: what hidden parameters gave them is not repeated. */
import type { StackDefinition } from '../template/definition.ts';
import { isList, isMap, textOf, type Value } from '../template/value.ts';
import type { PlannedChange } from './plan.ts';

const mask = '******';

/** Short ones would hide half of the text, and are no secrets anyway. */
const charactersMin = 3;

function maskerOf(...definitions: readonly StackDefinition[]): (value: Value) => Value {
  const secrets = definitions
    .flatMap(({ template, parameters }) =>
      [...template.parameters.values()].flatMap(({ name, hidden }) =>
        hidden ? textsOf(parameters.get(name) ?? null) : [],
      ),
    )
    .filter((text) => text.length >= charactersMin)
    .sort((one, other) => other.length - one.length);
  const masked = (value: Value): Value => {
    if (isList(value)) return value.map(masked);
    if (isMap(value))
      return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, masked(one)]));
    if (typeof value === 'string')
      return secrets.reduce((text, secret) => text.replaceAll(secret, mask), value);
    return secrets.includes(textOf(value)) ? mask : value;
  };
  return masked;
}

/** A plan as people may read it. */
export function maskedChanges(
  plan: readonly PlannedChange[],
  ...definitions: readonly StackDefinition[]
): PlannedChange[] {
  const masked = maskerOf(...definitions);
  return plan.map((change) => ({
    ...change,
    refusal: change.refusal && textOf(masked(change.refusal)),
    changes: change.changes.map((one) => ({
      ...{ ...one, before: masked(one.before) },
      after: one.after === undefined ? undefined : masked(one.after),
    })),
  }));
}

function textsOf(value: Value): string[] {
  if (isList(value)) return value.flatMap(textsOf);
  return isMap(value) ? Object.values(value).flatMap(textsOf) : [textOf(value)];
}
