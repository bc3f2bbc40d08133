import { expect, test } from 'vitest';
import { guestResolvers, reachableResolvers } from './resolvers.ts';

const upstream = 'nameserver 192.0.2.53\n';

test.each(['127.0.0.53', '169.254.7.7', '0.0.0.0', '::1', 'fe80::1%eth0', '192.0.2.1', 'dns'])(
  'guests cannot reach %s, so they get the servers behind it or none',
  (address) => {
    const stub = `nameserver ${address}\n`;
    expect(reachableResolvers([stub, '', upstream], ['192.0.2.1'])).toEqual(['192.0.2.53']);
    expect(reachableResolvers([stub], ['192.0.2.1'])).toEqual([]);
  },
);

test('resolvers keep their order, without comments and repetitions', () => {
  const text =
    '# nameserver 10.0.0.9\nnameserver\t10.0.0.2 # first\nnameserver  10.0.0.1\r\nnameserver 10.0.0.2';
  expect(reachableResolvers([text, upstream], [])).toEqual(['10.0.0.2', '10.0.0.1']);
});

test("the setting replaces the machine's resolvers", () => {
  expect(guestResolvers(['192.0.2.9'])).toEqual(['192.0.2.9']);
});
