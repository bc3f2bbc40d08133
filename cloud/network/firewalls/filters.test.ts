import { expect, test } from 'vitest';
import { sourcePortsOf } from './filters.ts';

const portsOf = (protocol: 'tcp' | 'udp', source_port: string) =>
  [50, 51, 52, 53, 54].filter((port) =>
    sourcePortsOf({ protocol, source_port })?.some(
      ({ first, last }) => first <= port && port <= last,
    ),
  );

test.each([
  ['53', [51, 53]],
  ['53:60', [51, 53, 54]],
  ['1:1023', [50, 51, 52, 53, 54]],
  ['1:52', [50, 52]],
  ['51:52', [52]],
  ['51', []],
  ['54', [54]],
])('UDP source ports %s include the substitute for port 53 only with that port', (range, ports) => {
  expect(portsOf('udp', range)).toEqual(ports);
});

test('TCP has no substitute port', () => {
  expect(portsOf('tcp', '53')).toEqual([53]);
  expect(portsOf('tcp', '51')).toEqual([51]);
});
