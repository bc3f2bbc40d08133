import { expect, test } from 'vitest';
import { decodeBeacon, encodeBeacon } from './link-beacon.ts';

const member = { id: '0123456789abcdef', portBase: 8080 };

test('a beacon has only the ID and the port base', () => {
  expect(encodeBeacon(member)).toBe('pileus-member 1 0123456789abcdef 8080\n');
  expect(decodeBeacon(encodeBeacon(member))).toEqual(member);
});

test.each([
  '',
  `pileus-member 2 ${member.id} 8080\n`,
  `pileus-member 1 ${member.id} 0015\n`,
  `pileus-member 1 ${member.id} 99999\n`,
  'pileus-member 1 m1 8080\n',
])('the datagram %j is ignored', (text) => {
  expect(decodeBeacon(text)).toBeUndefined();
});
