/** What people type is read by the parsers of `common/input/`, and a setting by its declaration. */
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { settingsSections } from '#server/settings';
import { program } from '../../cli/program.ts';
import { sources } from './sources.ts';

const below = (command: Command): Command[] =>
  command.commands.flatMap((one) => [one, ...below(one)]);
const inputs = below(program()).flatMap((command) =>
  [
    ...command.options.map(({ flags, parseArg }) => ({ flags, parseArg })),
    ...command.registeredArguments.map((one) => ({ ...one, flags: `<${one.name()}>` })),
  ].map(({ flags, parseArg }) => ({ name: `${command.name()} ${flags}`, parseArg })),
);

/** What `Number` and `Date.parse` misread, by the placeholders that stand for such input. */
const misread = [
  { placeholder: /<(n|count|seconds|days|port)>/, texts: ['', '1.000'] },
  { placeholder: /<(size|bytes|rate)>/, texts: ['', '100.000MiB'] },
  { placeholder: /<(time|date|duration)>/, texts: ['Jan 01 09:04', '03.12.2026', '1.000d'] },
];

function accepts(parse: (typeof inputs)[number]['parseArg'], text: string): boolean {
  try {
    parse?.(text, undefined);
    return true;
  } catch (error) {
    expect(error).toMatchObject({ code: 'commander.invalidArgument' });
    return false;
  }
}

test.each(misread)('every option of the kind $placeholder refuses $texts', (kind) => {
  const ofKind = inputs.filter(({ name }) => kind.placeholder.test(name));
  const lenient = ofKind.filter(({ parseArg }) =>
    kind.texts.some((text) => accepts(parseArg, text)),
  );
  expect(ofKind.length).toBeGreaterThan(5);
  expect(lenient.map(({ name }) => name)).toEqual([]);
});

test('no command or operator call gives its input to a built-in parser', () => {
  const lenient =
    /\b(Number|parseInt|parseFloat|Date\.parse)\((text|typed|(options|args|query|input)\.)/;
  const wrong = sources().filter(
    ({ path, text, isTest }) =>
      !isTest && /^cli\/commands\/|calls(\/|\.ts)/.test(path) && lenient.test(text),
  );
  expect(wrong.map(({ path }) => path)).toEqual([]);
});

test('no consumer takes the text of a setting apart', () => {
  const names = Object.values(settingsSections).flatMap((section) =>
    Object.entries(section).flatMap(([name, { type }]) => (type === 'text' ? name : [])),
  );
  const holder = `(settings|${Object.keys(settingsSections).join('|')})`;
  const parsing = new RegExp(`\\b${holder}\\.(${names.join('|')})\\.(split|match|trim)\\(`);
  expect("settings.dnsServers.split(',')").toMatch(parsing);
  const wrong = sources().filter(({ text, isTest }) => !isTest && parsing.test(text));
  expect(wrong.map(({ path }) => path)).toEqual([]);
});
