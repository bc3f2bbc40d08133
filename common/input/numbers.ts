/** Numbers as people type them. `Number` alone reads an empty text as 0, and `1.000` as 1. */
import { badInput } from './bad-input.ts';

export interface Range {
  readonly min: number;
  readonly max: number;
}

/** In much of the world, `5.000` is five thousand. */
export function refuseGroupedDigits(text: string): void {
  const [typed, lead] = /(?<![\d.])([1-9]\d{0,2})\.000(?!\d)/.exec(text) ?? [];
  if (typed !== undefined)
    throw badInput(`${typed} can mean ${lead} or ${lead}000: write it without the point`);
}

function numberOf(text: string): number {
  refuseGroupedDigits(text);
  return text.trim() === '' ? Number.NaN : Number(text);
}

export function parseNumber(text: string, { min, max }: Range): number {
  const value = numberOf(text);
  if (value >= min && value <= max) return value;
  throw badInput(`expected a number from ${min} to ${max}`);
}

export function parseInteger(text: string, { min, max }: Range): number {
  const value = numberOf(text);
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw badInput(`expected a whole number from ${min} to ${max}`);
}
