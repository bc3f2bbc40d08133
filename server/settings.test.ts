import { expect, test } from 'vitest';
import { parseSettings } from '#common';
import { settingsSections } from './settings.ts';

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
