import { expect, test } from 'vitest';
import { planDnsGuard } from './dns-guard.ts';

const flow = (table: number, match: string) =>
  ` cookie=0x1, table=${table}, priority=${match},tp_src=53 actions=resubmit(,${table + 1})\n`;
const flawed = (table: number) =>
  flow(table, '34000,udp,metadata=0x1') + flow(table, '34000,udp,metadata=0x2a');
const corrected = flow(46, '34000,udp,reg10=0x80000/0x80000,metadata=0x1');
const guard = flow(46, '34001,udp,reg10=0/0x1');

const changesOf = (dump: string) =>
  planDnsGuard(dump).map((line) => /^delete|(?<=table=)\d+/.exec(line)?.[0]);

test('the guard is added once, around the table of the flawed flow', () => {
  expect(changesOf(flawed(46))).toEqual(['delete', '46', '47', '46', '47']);
  expect(changesOf(flawed(46) + guard)).toEqual([]);
});

test('the guard follows the flawed flow to another table', () => {
  expect(changesOf(flawed(48) + guard)).toEqual(['delete', '48', '49', '48', '49']);
});

test.each([
  ['a corrected OVN', corrected],
  ['a host without DNS records', ''],
])('%s has no guard', (_, dump) => {
  expect(changesOf(dump)).toEqual([]);
  expect(changesOf(dump + guard)).toEqual(['delete']);
});
