/** Python's `str.format`, with fill, alignment, width, precision and the types `s d f x X o b`. */
import { problem } from '../../problem.ts';
import { spendCharacters } from '../budget.ts';
import { type Item, isNumeric, pythonStringOf } from '../values.ts';
import { roundFloat } from './numbers.ts';

export function format(
  text: string,
  positional: readonly Item[],
  keywords: ReadonlyMap<string, Item>,
): string {
  let next = 0;
  return text.replace(/\{\{|\}\}|\{([^{}]*)\}|[{}]/g, (all, field: string | undefined) => {
    if (field === undefined && all.length === 2) return all.slice(1);
    const [, name, specification = ''] = /^(\w*)(?::(.*))?$/s.exec(field ?? '?') ?? [];
    if (name === undefined) throw problem(`"format" does not support "${all}"`);
    const isNumbered = /^\d*$/.test(name);
    const item = isNumbered ? positional[name === '' ? next++ : Number(name)] : keywords.get(name);
    if (item === undefined) throw problem(`"format" has no argument for "${all}"`);
    const result = specification === '' ? pythonStringOf(item) : formatted(item, specification);
    if (result === undefined) throw problem(`"format" does not support "${all}" for this argument`);
    spendCharacters(result.length);
    return result;
  });
}

const radixes: Readonly<Record<string, number>> = { d: 10, x: 16, X: 16, o: 8, b: 2 };

function formatted(item: Item, specification: string): string | undefined {
  const parts = /^(?:(.)?([<>^]))?(0)?(\d{0,4})(?:\.(\d\d?))?([sdfxXob])?$/s.exec(specification);
  if (parts === null) return undefined;
  const [, fill, align, zero, width, precision, type] = parts;
  const text = written(item, type, precision === undefined ? undefined : Number(precision));
  if (text === undefined) return undefined;
  const padding = (fill ?? zero ?? ' ').repeat(Math.max(0, Number(width) - [...text].length));
  if (align === undefined && zero !== undefined && isNumeric(item))
    return text.replace(/^-?/, (sign) => sign + padding);
  const side = align ?? (isNumeric(item) ? '>' : '<');
  const before = side === '>' ? padding.length : side === '^' ? padding.length >> 1 : 0;
  return padding.slice(0, before) + text + padding.slice(before);
}

function written(item: Item, type = '', precision?: number): string | undefined {
  if (typeof item === 'string')
    return type === '' || type === 's' ? [...item].slice(0, precision).join('') : undefined;
  if (!isNumeric(item)) return undefined;
  if (type === 'f') return roundFloat(Number(item), precision ?? 6).toFixed(precision ?? 6);
  if (precision !== undefined) return undefined;
  if (type === '') return pythonStringOf(item);
  const radix = radixes[type];
  if (typeof item !== 'bigint' || radix === undefined) return undefined;
  return type === 'X' ? item.toString(radix).toUpperCase() : item.toString(radix);
}
