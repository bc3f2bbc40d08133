import { expect, test } from 'vitest';
import { networkSettings } from '../settings.ts';
import { physicalNetworksOf } from './physical.ts';

test('the setting maps physical networks to bridges', () => {
  expect(physicalNetworksOf('')).toEqual([]);
  expect(physicalNetworksOf('physnet1:br-data,lab:br0')).toEqual([
    { name: 'physnet1', bridge: 'br-data' },
    { name: 'lab', bridge: 'br0' },
  ]);
});

test.each([
  ['physnet1:br-data', true],
  ['physnet1:br-data,lab:br0', true],
  ['physnet1', false],
  ['physnet1:a-bridge-of-too-long-a-name', false],
  ['physnet1:br-data;reboot', false],
])('the setting %s is valid: %s', (text, is) => {
  expect(networkSettings.physicalNetworks.pattern.test(text)).toBe(is);
});
