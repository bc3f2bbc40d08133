/** Parsers for options. */
import { InvalidArgumentError } from 'commander';
import { messageOf } from '#common';

export function numberOption(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (text.trim() === '' || !(value >= min && value <= max)) {
      throw new InvalidArgumentError(`Expected a number from ${min} to ${max}.`);
    }
    return value;
  };
}

/** A regular expression that ignores case. */
export function patternOption(text: string): RegExp {
  try {
    return new RegExp(text, 'i');
  } catch (error) {
    throw new InvalidArgumentError(`${messageOf(error)}.`);
  }
}

export function integerOption(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = numberOption(min, max)(text);
    if (!Number.isInteger(value)) throw new InvalidArgumentError('Expected an integer.');
    return value;
  };
}
