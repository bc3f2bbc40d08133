import { expect, test } from 'vitest';
import type { FailoverStatus } from './election/failover-mode.ts';
import { predictMemberLosses } from './failover-report.ts';

const armed: FailoverStatus = {
  database: 'managed',
  controller: 'a',
  serving: true,
  term: 1,
  automatic: true,
  successors: ['b', 'c'],
  replicas: [{ name: 'a', role: 'primary', state: 'running' }],
  pending: [],
};

// Members in upper case are down.
test.each<[string, Partial<FailoverStatus>, string]>([
  ['abc', {}, 'a degraded'],
  ['ab', { automatic: false, successors: [] }, 'a outage'],
  ['abC', { automatic: false, successors: ['b'] }, 'a outage, b outage'],
  ['abc', { automatic: false, successors: ['b'] }, 'a outage, b outage'],
  ['abc', { automatic: false, database: 'sqlite' }, 'a degraded'],
])(
  'the predicted effect of losing one of the members %s with status %o is: %s',
  (names, change, expected) => {
    const members = [...names].map((name) => ({ name, isUp: name >= 'a' }));
    const reports = predictMemberLosses({ ...armed, ...change }, members);
    expect(reports.map(({ name, ifLost }) => `${name} ${ifLost?.[0]?.severity}`).join(', ')).toBe(
      expected,
    );
  },
);
