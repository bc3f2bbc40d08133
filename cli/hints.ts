/**
 * Makes the commands in a message run as printed. The cloud writes `pileus disk list`, since it
 * cannot know how its operator calls the program, or which data folder a command finds by itself.
 */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { commandName, shellWord } from '#common/system/environment';

export interface Invocation {
  /** The program, with at least the command of that name. */
  readonly programFor: (name: string) => Command;
  /** The program, as a shell word. */
  readonly program: string;
  /** The data folder, unless a command without `--data` finds it too. */
  readonly data?: string | undefined;
}

export interface MentionedCommand {
  readonly command: Command;
  /** The flags that follow the command, whether the command declares them or not. */
  readonly flags: readonly string[];
  /** The first word that should have named one of its subcommands, and does not. */
  readonly unknown?: string | undefined;
  readonly length: number;
}

let invocation: Invocation | undefined;

/** Call before the action of `command` runs. */
export function noteInvocation(command: Command, programFor: Invocation['programFor']): void {
  const { data } = command.opts<{ data?: string }>();
  // For `server`, the option also selects the administrator instead of the user of an `openrc`.
  const selectsUser =
    command.parent?.name() === 'server' && command.getOptionValueSource('data') === 'cli';
  const isFound =
    data === undefined ||
    (!selectsUser && resolve(data) === resolve(process.env.PILEUS_DATA ?? 'data'));
  invocation = { programFor, program: commandName, data: isFound ? undefined : resolve(data) };
}

export const runnable = (text: string): string =>
  invocation === undefined ? text : makeRunnable(text, invocation);

/** A command for another cloud. Members of one cluster usually have the same data folder. */
const elsewhere = /\bthere(?: as root)?:? (?:if )?`?$/;

/** With a folder that is not that machine's, `up` would start a new cloud instead of failing. */
const onMachine = /^` on /;

export function makeRunnable(text: string, { programFor, program, data }: Invocation): string {
  const names = [program, './pileus', 'pileus'].map((name) => name.replace(/[^\w/]/g, '\\$&'));
  const mentions = new RegExp(`(?<![\\w./'-])(?:${names.join('|')})(?= ([a-z][a-z-]*))`, 'g');
  let [result, from] = ['', 0];
  for (const { 0: name, 1: word = '', index } of text.matchAll(mentions)) {
    const start = index + name.length;
    const root = programFor(word);
    const { command, flags, length } = parseMention(root, text.slice(start));
    if (index < from || command === root) continue;
    const end = start + length;
    const before = text.slice(Math.max(0, index - 20), index);
    const isHere = command.name() !== 'join' && !elsewhere.test(before);
    const addsData =
      data !== undefined && isHere && takesData(command) && !flags.includes('--data');
    const isRemoteStart = command.name() === 'up' && onMachine.test(text.slice(end));
    const option = addsData ? ` --data ${isRemoteStart ? 'ITS_DATA_FOLDER' : shellWord(data)}` : '';
    result += text.slice(from, index) + program + text.slice(start, end) + option;
    from = end;
  }
  return result + text.slice(from);
}

/** `server FOLDER` does not take the option, although the verbs of `server` do. */
const takesData = ({ options, commands, registeredArguments }: Command): boolean =>
  options.some(({ long }) => long === '--data') ||
  (registeredArguments.length === 0 && commands.some(takesData));

export const findSubcommand = (parent: Command, word: string): Command | undefined =>
  parent.commands.find((one) => one.name() === word);

/** A shell word after a space, without the punctuation of the sentence around it. */
const nextWord = /^ +((?:'[^'\n]*'|\\'|[^\s`'|&#<>()])+?)(?=[.,;:]*(?:[\s`)]|$))/;

/** Reads the command at the start of `text` as far as its declaration allows, and no further. */
export function parseMention(root: Command, text: string): MentionedCommand {
  const flags: string[] = [];
  let [command, length, argumentCount, isValue] = [root, 0, 0, false];
  for (;;) {
    const [read, word] = nextWord.exec(text.slice(length)) ?? [];
    if (read === undefined || word === undefined) return { command, flags, length };
    const below = argumentCount === 0 ? findSubcommand(command, word) : undefined;
    if (isValue) isValue = false;
    else if (below !== undefined) command = below;
    else if (/^--?[a-z]/.test(word)) {
      flags.push(word.replace(/=.*/, ''));
      isValue = optionsOf(command).some(
        (one) => one.required && [one.long, one.short].includes(word),
      );
    } else if (takesArgument(command, argumentCount, word)) argumentCount++;
    else {
      const unknown = command.commands.length > 0 && argumentCount === 0 ? word : undefined;
      return { command, flags, length, unknown };
    }
    length += read.length;
  }
}

/** A group passes options on to its default command. */
export const optionsOf = ({ options, commands }: Command) => [
  ...options,
  ...commands.flatMap((one) => one.options),
];

/** An optional argument is told from the rest of the sentence by not being a plain word. */
function takesArgument(command: Command, count: number, word: string): boolean {
  const declared = command.registeredArguments;
  if (declared[count]?.required === true || declared[count]?.argChoices?.includes(word))
    return true;
  const hasRoom = count < declared.length || declared.at(-1)?.variadic === true;
  return (hasRoom || command.commands.length > 0) && /[^a-z-]/.test(word);
}
