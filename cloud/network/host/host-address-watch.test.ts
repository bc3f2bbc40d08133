import { expect, test } from 'vitest';
import { publicPhysical } from '../resources/public-network.ts';
import { HostAddressWatch } from './host-address-watch.ts';

const modelOf = (range: string) => {
  const subnet = { id: 's', network_id: 'n', ip_version: 4 };
  return {
    network: new Map([['n', { id: 'n', 'provider:physical_network': publicPhysical }]]),
    subnet: new Map([['s', { ...subnet, cidr: `${range}.0/24`, gateway_ip: `${range}.1` }]]),
  } as never;
};

test('a subnet that is created before the first check is applied', async () => {
  let prepared = 0;
  const watch = new HostAddressWatch({
    prepare: async () => void prepared++,
    prepared: () => undefined,
  });
  for (const range of ['172.24.5', '172.24.5', '172.24.6']) {
    watch.check(modelOf(range));
    await watch.close();
  }
  expect(prepared).toBe(2);
});

test('the failure clears when the previous subnet is restored', async () => {
  let range = '';
  let problem: unknown;
  const watch = new HostAddressWatch({
    prepare: async () => {
      if (range === '172.24.6') throw new Error('taken');
    },
    prepared: (error) => {
      problem = error;
    },
  });
  const refused: boolean[] = [];
  for (range of ['172.24.5', '172.24.6', '172.24.5']) {
    watch.check(modelOf(range));
    await watch.close();
    refused.push(problem !== undefined);
  }
  expect(refused).toEqual([false, true, false]);
});
