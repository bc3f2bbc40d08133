/** Settings files, monitoring and scripts written for an earlier release keep working. */

import * as fs from 'node:fs';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import {
  createMetrics,
  declareSettings,
  examineSettings,
  formerMetricNames,
  Gauge,
  parseSettings,
  renderSettingsReference,
  withFormerNames,
} from '#common';
import { withCode } from '#common/testing/failures';
import { settingsOf, settingsSections } from '#server/settings';
import { findSubcommand } from '../../cli/hints.ts';
import { program } from '../../cli/program.ts';
import { sources } from './sources.ts';

interface Released {
  readonly settings: Record<string, string[]>;
  readonly metrics: string[];
  /** The options of each command. */
  readonly commands: Record<string, string[]>;
  readonly arguments: Record<string, string[]>;
}

const released: Released = parse(
  fs.readFileSync(new URL('released-names.yaml', import.meta.url), 'utf8'),
);

test('every released setting is printed and accepted', () => {
  const shown = withFormerNames(settingsSections, examineSettings(settingsSections, {}).written);
  const missing = Object.entries(released.settings).flatMap(([section, names]) =>
    names
      .filter((name) => shown[section]?.[name] === undefined)
      .map((name) => `${section}.${name}`),
  );
  expect(missing).toEqual([]);
  expect(settingsOf(shown)).toEqual(settingsOf({}));
});

const root = program();

function commandOf(words: string): Command | undefined {
  // `backup PLACE` runs the default command.
  const path = words === 'backup' ? ['backup', 'create'] : words.split(' ');
  return path.reduce<Command | undefined>(
    (parent, word) => parent && findSubcommand(parent, word),
    root,
  );
}

test('every released command exists and takes its options', () => {
  const missing = Object.entries(released.commands).flatMap(([words, options]) => {
    const command = commandOf(words);
    if (command === undefined) return [words];
    const known = command.options.flatMap(({ short, long }) => [short, long]);
    return options.filter((one) => !known.includes(one)).map((one) => `${words} ${one}`);
  });
  expect(missing).toEqual([]);
});

test('every released command takes its arguments, and requires no more', () => {
  const changed = Object.keys(released.commands).filter((words) => {
    const [form] = Object.entries(released.arguments).find(([, all]) => all.includes(words)) ?? [];
    const before = form?.split(' ') ?? [];
    const now = commandOf(words)?.registeredArguments ?? [];
    const isLost = before.some((one, at) => now[at]?.variadic !== one.includes('…'));
    return isLost || now.some(({ required }, at) => required && !before[at]?.startsWith('<'));
  });
  // `operations` is an alias, whose arguments are those of `operation`.
  expect(changed.filter((words) => !words.startsWith('operations'))).toEqual([]);
});

test('a former name sets the value, is validated, and may not contradict the current name', () => {
  const sections = {
    a: declareSettings({
      timeoutMs: {
        type: 'integer',
        default: 1,
        min: 1,
        max: 5000,
        about: 'Timeout.',
        formerly: 'waitMs',
      },
    }),
  };
  const read = (a: object) => parseSettings(sections, { a }).a;
  expect(read({ waitMs: '2s' })).toEqual({ timeoutMs: 2000 });
  expect(read({ waitMs: '2s', timeoutMs: 2000 })).toEqual({ timeoutMs: 2000 });
  expect(() => read({ waitMs: 0 })).toThrow(withCode('bad-settings', 'a.waitMs: expected'));
  expect(() => read({ waitMs: 2, timeoutMs: 3 })).toThrow(
    withCode('bad-settings', 'former name of a.timeoutMs'),
  );
  expect(renderSettingsReference(sections)).toContain('Timeout. Alias: `waitMs`.');
});

test('every released metric is declared, under its name or a newer one', () => {
  const declared = sources()
    .filter(({ isTest, text }) => !isTest && /\bMetrics\b|\bregisters:/.test(text))
    .flatMap(({ text }) => {
      const prefix = /`(pileus_\w+)\$\{name\}`/.exec(text)?.[1] ?? '';
      return [...text.matchAll(/'(\w+)'/g)].flatMap(([, name = '']) => [name, prefix + name]);
    });
  const exported = new Set(declared.flatMap((name) => [name, formerMetricNames[name]]));
  expect(released.metrics.filter((name) => !exported.has(`pileus_${name}`))).toEqual([]);
});

test.each(Object.entries(formerMetricNames))('%s is also exported as %s', async (name, former) => {
  const metrics = createMetrics();
  new Gauge({ name, help: 'Test', labelNames: ['device'], registers: [metrics] }).set(
    { device: 'd1' },
    7,
  );
  const samples = (await metrics.metrics()).split('\n').filter((line) => line.startsWith('pileus'));
  expect(samples).toEqual([`${name}{device="d1"} 7`, `${former}{device="d1"} 7`]);
});
