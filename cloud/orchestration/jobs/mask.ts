/** Jobs that find the values of hidden parameters, and mask secrets. */
import type { Content, HiddenParameters } from '../core.ts';
import { type Masking, maskerOf, textsIn } from '../template/mask.ts';
import { spendOn, spendScan } from '../template/meter.ts';
import { converted, type Parameter } from '../template/parameters.ts';
import { unlessInvalid } from '../template/problem.ts';
import { readInterface } from '../template/template.ts';
import { at } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import type { Job } from './job.ts';

export const maskJob: Job<Masking & { readonly value: Value }, Value> = {
  name: 'mask',
  run: ({ value, ...masking }) => maskerOf(masking)(value),
};

type Source = Pick<Content, 'template' | 'environment' | 'files'>;

export const hiddenJob: Job<Source, HiddenParameters> = { name: 'hidden', run: hiddenIn };

function hiddenIn({ template, environment, files }: Source): HiddenParameters {
  const ownText = typeof template === 'string' ? template : JSON.stringify(spendOn(template));
  const sources = [ownText, ...Object.values(files)];
  const own = hiddenOf(template, ownText);
  const all = [...own, ...Object.values(files).flatMap((text) => hiddenOf(text, text))];
  const values = [
    ...own.map((one) => [one, at(environment.parameters, one.name)] as const),
    ...all.map((one) => [one, at(environment.parameter_defaults, one.name)] as const),
    ...all.map((one) => [one, one.default] as const),
  ];
  return {
    names: all.map(({ name }) => name),
    texts: [...new Set(values.flatMap(([parameter, value]) => textsOf(parameter, value)))],
    transforms: sources.some((text) => mentions(text, /\b(?:yaql|str_split|digest|Fn::Split)\b/)),
    readsPayloads: sources.some((text) => mentions(text, /decrypted_payload|Barbican::Order/)),
  };
}

function mentions(text: string, pattern: RegExp): boolean {
  spendScan(text.length);
  return pattern.test(text);
}

/** Skips parsing for most files, which declare no hidden parameter. */
function hiddenOf(template: Value, text: string): Parameter[] {
  if (!mentions(text, /hidden|NoEcho/)) return [];
  const declared = unlessInvalid(() => [...readInterface(template).parameters.values()]) ?? [];
  return declared.filter(({ hidden }) => hidden);
}

/** Covers the value as sent and as converted, since JSON and lists may be sent as strings. */
function textsOf({ type }: Parameter, value: Value | undefined): string[] {
  if (value === undefined || value === null || type === 'boolean') return [];
  return textsIn(spendOn([value, unlessInvalid(() => converted(type, value)) ?? null]));
}
