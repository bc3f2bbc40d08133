import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import type { GuestSpec } from '../../driver.ts';
import { parseImageConfig, stopSignalOf } from '../runtime-config.ts';

const spec = { id: 'server' } as GuestSpec;

test('container root disk 1: the configuration of an application', () => {
  const text = fs.readFileSync(new URL('config.json', import.meta.url), 'utf8');
  const config = parseImageConfig(text, spec);
  expect(config?.process).toMatchObject({
    args: ['httpd', '-f'],
    env: expect.arrayContaining(['PORT=80']),
    cwd: '/srv',
    user: { uid: 33, gid: 34 },
  });
  expect(config && stopSignalOf(config)).toBe(3);
});

test('container root disk 1: a system container has an empty configuration', () => {
  expect(parseImageConfig('', spec)).toBeUndefined();
});
