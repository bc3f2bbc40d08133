import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseSettings } from '#common';
import { variableOf } from '#common/settings';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import { defaultsWithin } from './memory-budget.ts';
import { shownSettings } from './operator-settings.ts';
import { examineFolder, readSettings, settingsSections } from './settings.ts';
import { unknownVariables } from './settings-environment.ts';

test('every numeric setting accepts its minimum and its maximum', () => {
  const refused: string[] = [];
  for (const [room, settings] of Object.entries(settingsSections))
    for (const [name, setting] of Object.entries(settings)) {
      if (setting.type !== 'integer' && setting.type !== 'number') continue;
      for (const value of [setting.min, setting.max])
        try {
          parseSettings({ [room]: settings }, { [room]: { [name]: value } });
        } catch (error) {
          refused.push(String(error));
        }
    }
  expect(refused).toEqual([]);
});

test('an internal setting is shown, and has its effect, only where somebody has set it', () => {
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-settings-'));
  onTestFinished(() => fs.rmSync(root, { recursive: true }));
  // The first of these values is the default.
  fs.writeFileSync(join(root, 'settings.yaml'), 'cluster: {probesMax: 8}\nstate:\n');
  fs.writeFileSync(join(root, 'settings.local.yaml'), 'cluster.failuresMax: 5\n');
  const env = { PILEUS_WIRE_FLOW_WINDOW_BYTES: '2MiB' };
  const { settings, written, given } = examineFolder(dataFolder(root), env);
  const shown = shownSettings(written, given);
  expect(settings.cluster.failuresMax).toBe(5);
  expect(shown.cluster).toEqual({ probesMax: 8, failuresMax: 5 });
  expect(shown.wire).toEqual({ flowWindowBytes: 2 ** 21 });
  expect(shown.state).toEqual({ url: '' });
  expect(shown).not.toHaveProperty('operations');
});

const withVariables = (env: NodeJS.ProcessEnv) => readSettings(dataFolder('/nonexistent'), env);

test('every setting has a variable of its own, which takes its default as text', () => {
  const entries = Object.entries(settingsSections).flatMap(([section, settings]) =>
    Object.entries(settings).map(([name, one]) => [variableOf(section, name), `${one.default}`]),
  );
  const names = entries.flatMap(([name]) => [name, `${name}_FILE`]);
  expect(new Set([...names, 'PILEUS_SECRET_KEY', 'PILEUS_SECRET_KEY_FILE']).size).toBe(
    names.length + 2,
  );
  expect(withVariables(Object.fromEntries(entries))).toEqual(parseSettings(settingsSections, {}));
});

test('a variable takes units, and its error names it without the value', () => {
  const env = { PILEUS_GATEWAY_CACHE_BYTES: '1Gi', PILEUS_CLOUD_DASHBOARD_IDLE_MS: '30m\n' };
  expect(withVariables(env)).toMatchObject({
    gateway: { cacheBytes: 2 ** 30 },
    cloud: { dashboardIdleMs: 1_800_000 },
  });
  expect(() => withVariables({ PILEUS_API_TLS: 'hunter2' })).toThrow(
    withCode('bad-settings', /^PILEUS_API_TLS is wrong: expected true or false$/),
  );
});

test('the file of a variable may end in blank lines, but must not be empty', () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-variable-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const env = { PILEUS_CLOUD_LOG_LEVEL_FILE: join(folder, 'level') };
  fs.writeFileSync(env.PILEUS_CLOUD_LOG_LEVEL_FILE, 'WARN\r\n  \r\n');
  expect(withVariables(env).cloud.logLevel).toBe('warn');
  fs.writeFileSync(env.PILEUS_CLOUD_LOG_LEVEL_FILE, '\n');
  expect(() => withVariables(env)).toThrow(
    withCode('bad-environment', /^PILEUS_CLOUD_LOG_LEVEL_FILE: \S+ is empty/),
  );
});

test('an unknown variable is named, unless Kubernetes has set it', () => {
  const env = { PILEUS_S3_REGON: 'x', PILEUS_SERVICE_HOST: '::1', PILEUS_PORT: 'tcp://[::1]:1' };
  expect(unknownVariables(env, settingsSections)).toEqual([
    expect.stringMatching(/PILEUS_S3_REGON .*did you mean PILEUS_S3_REGION/),
  ]);
});

test('caches shrink with the memory limit, to valid values', () => {
  const cacheWithin = (mib: number) =>
    parseSettings(settingsSections, defaultsWithin(mib * 2 ** 20, settingsSections)).gateway
      .cacheBytes /
    2 ** 20;
  expect([64, 256, 2048].map(cacheWithin).map(Math.round)).toEqual([0, 13, 256]);
});
