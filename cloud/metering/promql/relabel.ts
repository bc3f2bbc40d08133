/** `label_replace` and `label_join`, which charge for each string before building it. */
import type { Budget } from '#common';
import { invalid } from '../failures.ts';
import type { Relabel } from './label-sets.ts';
import { chargeMatch, patternOf } from './patterns.ts';
import { type Labels, labelOf, without } from './series.ts';

const labelName = /^[a-zA-Z_][a-zA-Z0-9_]*$/;
const reference = /(\$(?:\$|\d+|\{\w+\}|[a-zA-Z_]\w*))/;

function joined(parts: readonly string[], separator: string, budget: Budget): string {
  const length = parts.reduce((sum, part) => sum + part.length + separator.length, 0);
  budget.charge(parts.length + length / 64, length * 2);
  // The label set that takes the text is charged for holding it.
  budget.release(length * 2);
  return parts.join(separator);
}

function labelled(labels: Labels, name: string, value: string): Labels {
  const rest = without(labels, [name]);
  return value === '' ? rest : { ...rest, [name]: value };
}

export function labelReplace(
  [target = '', replacement = '', source = '', pattern = '']: readonly string[],
  budget: Budget,
): Relabel {
  if (!labelName.test(target))
    throw invalid(`invalid destination label name in label_replace(): ${target}`);
  const whole = patternOf(pattern, budget);
  const names = whole.namedGroups();
  // Text and references alternate.
  const pieces = replacement.split(reference).map((piece, at) => {
    if (at % 2 === 0) return piece;
    if (piece === '$$') return '$';
    const key = piece.replace(/[${}]/g, '');
    const group = /^\d+$/.test(key)
      ? Number(key)
      : Object.hasOwn(names, key)
        ? names[key]
        : undefined;
    return group === undefined || group > whole.groupCount() ? '' : group;
  });
  return (labels) => {
    const text = labelOf(labels, source);
    chargeMatch(whole, text, budget);
    // Finding the groups takes a second and slower match.
    if (whole.groupCount() > 0) budget.charge((text.length * whole.programSize()) / 2);
    const match = whole.matcher(text);
    if (!match.matches()) return labels;
    const parts = pieces.map((one) => (typeof one === 'string' ? one : (match.group(one) ?? '')));
    return labelled(labels, target, joined(parts, '', budget));
  };
}

export const labelJoin =
  ([target = '', separator = '', ...sources]: readonly string[], budget: Budget): Relabel =>
  (labels) => {
    const parts = sources.map((name) => labelOf(labels, name));
    return labelled(labels, target, joined(parts, separator, budget));
  };
