import { expect, test } from 'vitest';
import { findNetworkObstacle } from '#cloud/network/machine/requirements';
import { networkProblems, networkRepairs, networkStatus } from './network-calls.ts';

const drift = {
  repaired: 0,
  restarts: 0,
  inSync: true,
  lastRepairedAtUs: undefined,
  lastError: undefined,
  setAside: [],
};
const having = (values: Partial<typeof drift> | object) => ({
  status: () => ({ state: 'ready' as const, drift: { ...drift, ...values } }),
});

test('networks without drift report no repairs and no problems', () => {
  expect(networkRepairs(having({}))).toEqual([]);
  expect(networkRepairs({ status: () => ({ state: 'off' }) })).toEqual([]);
  expect(networkProblems(having({}))).toEqual([]);
});

test('repairs are reported with their time', () => {
  const changed = having({ repaired: 3, lastRepairedAtUs: 1_000_000, restarts: 2 });
  expect(networkRepairs(changed)).toEqual([
    'networks: 3 rows or rules changed by another program, last at 1970-01-01T00:00:01.000Z',
    'networks: 2 daemons restarted',
  ]);
});

test('changes that could not be applied are reported as problems', () => {
  const lines = networkProblems(having({ lastError: 'OVN is silent' }));
  expect(lines).toEqual([
    'networks could not be updated: OVN is silent. Remedy: see `pileus network status`',
  ]);
});

test('unreachable hosts are reported as problems', () => {
  const hosts = [{ host: 'rack2', reason: 'nobody answers' }];
  const status = () => ({ state: 'ready' as const, hosts });
  expect(networkProblems({ status })).toEqual(['the network of host rack2: nobody answers']);
  expect(networkStatus({ status }, undefined)).toEqual({ state: 'ready', hosts });
});

test('the status names missing privileges before the first port is created', () => {
  const off = { status: () => ({ state: 'off' as const }) };
  const all = 'Name:\tnode\nCapEff:\t000001ffffffffff\n';
  // The default capabilities of root in a container.
  const few = 'Name:\tnode\nCapEff:\t00000000a80425fb\n';
  expect(networkStatus(off, findNetworkObstacle(0, all, '/dev/null'))).toEqual({ state: 'off' });
  const missing = (reason: string, advice: string) => ({
    state: 'missing',
    reason: expect.stringContaining(reason),
    advice: expect.stringContaining(advice),
  });
  expect(networkStatus(off, findNetworkObstacle(1000, all))).toEqual(missing('root', 'as root'));
  expect(networkStatus(off, findNetworkObstacle(0, few))).toEqual(
    missing('container', 'NET_ADMIN'),
  );
  const noDevice = networkStatus(off, findNetworkObstacle(0, all, '/dev/null/tun'));
  expect(noDevice).toEqual(missing('cannot be opened', '--device /dev/net/tun'));
});
