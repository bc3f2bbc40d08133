import { expect, test } from 'vitest';
import { changesOf, flowsOf } from './external-traffic.ts';

test("adding or removing an address changes only that address's flows", () => {
  const addresses = Array.from({ length: 2_000 }, (_, at) => `172.24.${at >> 8}.${at & 255}`);
  const macs = Array.from({ length: 100 }, (_, at) => `02:00:00:00:00:${(at + 16).toString(16)}`);
  const all = flowsOf({ macs, addresses });
  expect(all.size).toBe(2 + 6 * 100 + 2 * 2_000);
  const [first = '', ...others] = addresses;
  const less = flowsOf({ macs, addresses: others });
  expect(changesOf(all, all)).toEqual([]);
  expect(changesOf(less, all)).toEqual([
    `add priority=20,ip,nw_src=${first},actions=NORMAL`,
    `add priority=20,ip,nw_dst=${first},actions=NORMAL`,
  ]);
  expect(changesOf(all, less)).toEqual([
    `delete_strict priority=20,ip,nw_src=${first}`,
    `delete_strict priority=20,ip,nw_dst=${first}`,
  ]);
  // A router has two more flows, which exclude traffic between routers from the count.
  expect(changesOf(flowsOf({ macs: macs.slice(1), addresses }), all)).toHaveLength(6);
  // Without routers there is no external traffic to count.
  expect(changesOf(all, flowsOf({ macs: [], addresses }))).toHaveLength(all.size - 1);
});
