/** Options that several commands share. */

import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { badInput, isBadInput } from '#common/input/bad-input';
import { parseInteger, parseNumber } from '#common/input/numbers';
import { parseRate, parseSize, parseSpan, parseSpanIn } from '#common/input/quantities';
import { parseTime } from '#common/input/times';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import { printableText } from './printable.ts';

export interface DataOptions {
  readonly data: string;
}

export interface OutputOptions extends DataOptions {
  readonly json?: boolean;
}

/** `--data DIR` selects the cloud. `openrc` sets its environment variable. */
export function dataOption(): Option {
  return new Option('--data <dir>', "the cloud's data folder").env('PILEUS_DATA').default('./data');
}

export function jsonOption(): Option {
  return new Option('--json', 'print JSON');
}

/** A command with `--data` and `--json`. */
export const cloudCommand = (name: string, about: string): Command =>
  new Command(name).description(about).addOption(dataOption()).addOption(jsonOption());

/** Commander parser of a repeatable option. */
export const repeated = (value: string, before: readonly string[] = []) => [...before, value];

export function deviceOption(byDefault: string): Option {
  const about = `mount point of a disk that is empty, or of this cluster (repeatable; default: ${byDefault})`;
  return new Option('--device <folder>', about).argParser(
    (path: string, before: readonly string[] = []) => [...before, resolve(path)],
  );
}

export function regionOption(byDefault: string): Option {
  const about = `region number in the ring; replicas are spread over regions first (default: ${byDefault})`;
  return new Option('--region <n>', about).argParser(integerArgument(0, 65_535));
}

export function folderOf(options: DataOptions): DataFolder {
  return dataFolder(options.data);
}

/** Makes a parser of `common/input/` a parser for Commander, which names the option. */
export const argumentOf =
  <T>(parse: (text: string) => T) =>
  (text: string): T => {
    try {
      return parse(text);
    } catch (error) {
      throw isBadInput(error) ? new InvalidArgumentError(`${error.message}.`) : error;
    }
  };

/** A smaller number without a unit is refused: `--size 10` means GiB in other tools. */
const bareBytesMin = 1024 ** 2;

const amountArgument = (parse: (text: string) => number, noun: string, unit?: string) =>
  argumentOf((text) => {
    const bytes = parse(text);
    if (bytes === 0) throw badInput(`expected a ${noun} above 0`);
    if (unit !== undefined && /^[\d.]+(\/s)?$/.test(text.trim()) && bytes < bareBytesMin)
      throw badInput(`The ${noun} ${text} has no unit. Add one, as in ${bytes}${unit}`);
    return bytes;
  });

/** Commander parser of a disk's size, such as `256MiB`. */
export const sizeArgument = amountArgument(parseSize, 'size', 'GiB');

/** In bytes a second. */
export const rateArgument = amountArgument(parseRate, 'rate');

/** Like `rateArgument`, but 0 is valid, and a small number needs a unit. */
export const rateLimitArgument = (text: string): number =>
  text === '0' ? 0 : amountArgument(parseRate, 'rate', 'MiB/s')(text);

/** In milliseconds. */
export const durationArgument = argumentOf(parseSpan);

/** A duration, or a number of seconds. */
export const secondsArgument = (min: number, max: number) =>
  argumentOf((text) => parseSpanIn('seconds', text, { min, max }));

export const integerArgument = (min: number, max: number) =>
  argumentOf((text) => parseInteger(text, { min, max }));

export const numberArgument = (min: number, max: number) =>
  argumentOf((text) => parseNumber(text, { min, max }));

/** Prints how the time was understood, on standard error so that JSON output stays whole. */
const timeArgument = (direction: 'past' | 'future') =>
  argumentOf((text) => {
    const atMs = parseTime(text, Date.now(), direction);
    const understood = new Date(atMs).toISOString().replace('.000Z', 'Z');
    process.stderr.write(printableText(`The time ${text} is read as ${understood}.\n`));
    return atMs;
  });

/** A date, or a time before now such as `10m` or `-10m`. */
export const instantArgument = timeArgument('past');

/** A date, or a time after now such as `90d`. */
export const expiryArgument = timeArgument('future');

export function groupCommand(name: string, about: string, commands: readonly Command[]): Command {
  const group = new Command(name).description(about);
  for (const command of commands) group.addCommand(command.exitOverride());
  return group;
}

export function print(value: unknown, end = '\n'): void {
  const text = typeof value === 'string' ? value : JSON.stringify(value, null, 2);
  process.stdout.write(printableText(text + end));
}

/**
 * For a document that a program reads, such as YAML, XML or a script, in which an escape would
 * change a value. Only a terminal gets the document escaped.
 */
export function printDocument(text: string, end = '\n'): void {
  if (process.stdout.isTTY) print(text, end);
  else process.stdout.write(text + end);
}
