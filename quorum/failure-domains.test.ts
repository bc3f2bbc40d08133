import { expect, test } from 'vitest';
import { FailureDomains } from './failure-domains.ts';

/** Each word is a device, with a digit for its region, its zone and its machine. */
const domainsOf = (words: string) =>
  new FailureDomains(
    words.split(' ').map(([region, zone, machine], id) => ({
      id,
      region: Number(region),
      zone: Number(zone),
      ip: `10.0.0.${machine}`,
      port: 1,
      weight: 1,
    })),
  );

/** The first device of the domain of each device. */
function groupsOf(words: string, domainOf: ((device: number) => unknown) | undefined) {
  const domains = words.split(' ').map((_, device) => domainOf?.(device));
  return domains.map((domain) => domains.indexOf(domain)).join('');
}

test.each([
  // devices, the domains of writes to the first three, those of searches
  ['111 122 133 114', '0120', '0123'],
  // Two primaries share a rack.
  ['111 112 123 134', '0123', '0123'],
  // A machine in two zones shows that zones are no racks.
  ['111 122 133 114 121 115', '012305', '012305'],
  ['111 212 313 124', '0120', '0120'],
])('in the ring %s, writes are spread over %s', (ring, writes, searches) => {
  const domains = domainsOf(ring);
  expect(groupsOf(ring, domains.ofReplicas([0, 1, 2])?.domainOf)).toBe(writes);
  expect(groupsOf(ring, domains.ofSearches([0, 1, 2]))).toBe(searches);
});

test('a machine may hold a majority only if the ring gives it one', () => {
  const dispersion = domainsOf('111 111 112').ofReplicas([0, 1, 2]);
  expect([0, 2].map((device) => dispersion?.limitOf(dispersion.domainOf(device)))).toEqual([3, 1]);
});

test('fragments are spread only over three or more domains, of which none has more than m', () => {
  const code = { k: 2, m: 2 };
  expect(domainsOf('111 111 112 113').ofFragments(code, [0, 1, 2, 3])).toBeDefined();
  expect(domainsOf('111 111 112 112').ofFragments(code, [0, 1, 2, 3])).toBeUndefined();
  expect(domainsOf('111 111 111 112 113').ofFragments(code, [0, 1, 2, 3])).toBeUndefined();
});
