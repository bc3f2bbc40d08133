import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { settingsSections } from '#server/settings';
import { unknownVariables } from '#server/settings-environment';
import { commandFiles } from './command-table.ts';
import { program } from './program.ts';

/** Each would add at least 0.1 s of CPU time to every command. */
const heavy = /undici|^NativeModule https?$|typebox|fastify|pino/;

test('a command loads no other command, and none loads a heavy module', () => {
  const script = `
    import { registerHooks } from 'node:module';
    const loaded = [];
    registerHooks({ load: (url, context, next) => { loaded.push(url); return next(url, context); } });
    const known = new Set(process.moduleLoadList);
    const { program, programFor } = await import(${JSON.stringify(join(import.meta.dirname, 'program.ts'))});
    programFor().helpInformation();
    const forHelp = [...loaded];
    programFor('quota');
    const forQuota = [...loaded];
    const names = program().commands.map((command) => command.name());
    loaded.push(...process.moduleLoadList.filter((name) => !known.has(name)));
    process.stdout.write(JSON.stringify({ forHelp, forQuota, names, loaded }));`;
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', script], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const { forHelp, forQuota, names, loaded } = JSON.parse(printed) as Record<
    'forHelp' | 'forQuota' | 'names' | 'loaded',
    string[]
  >;
  const commandsIn = (urls: string[]) =>
    [...commandFiles].flatMap(([name, file]) => (urls.includes(file.href) ? name : []));
  expect([commandsIn(forHelp), commandsIn(forQuota)]).toEqual([[], ['quota']]);
  expect(names).toEqual([...commandFiles.keys(), 'help']);
  expect(loaded.filter((name) => heavy.test(name))).toEqual([]);
});

test('a start does not call the variable of an option unknown', () => {
  const variablesOf = ({ options, commands }: Command): string[] => [
    ...options.flatMap(({ envVar }) => envVar ?? []),
    ...commands.flatMap(variablesOf),
  ];
  const env = Object.fromEntries(variablesOf(program()).map((name) => [name, '1']));
  expect(env).toHaveProperty('PILEUS_VERBOSE');
  expect(unknownVariables(env, settingsSections)).toEqual([]);
});
