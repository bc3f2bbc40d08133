/** Measures load balancer reaction times with real guests, and checks the dashboard. */
// @covers cloud/balancer cloud/network/balancing
// @alone
// @needs root servers networks guest balancers bubblewrap chromium

import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { addresses, Guests } from './guests.ts';

const lbaas = '/load-balancer/v2/lbaas';
const member = (name: 'a' | 'b', weight = 1) => ({
  name,
  weight,
  address: addresses[name],
  protocol_port: 80,
});

function time(what: string, ms: number | undefined): void {
  console.log(`${what}: ${ms}`);
  expect.soft(ms, what).toBeDefined();
}

function figure(what: string, value: number | undefined, max: number): void {
  console.log(`${what}: ${value} (at most ${max})`);
  expect.soft(value, what).toBeLessThanOrEqual(max);
}

describe('load balancers between guests', () => {
  let cloud: TestCloud;
  let guests: Guests;
  beforeAll(async () => {
    cloud = await TestCloud.start(
      'balancers',
      JSON.stringify({
        image: { guest: true },
        compute: { hosts: 2, stopGraceMs: 1_000 },
        cloud: { partPower: 6 },
      }),
    );
    guests = new Guests(cloud);
    await guests.boot();
  }, 900_000);
  afterAll(() => cloud.remove());

  test.each(['TCP', 'HTTP'] as const)('%s', async (protocol) => {
    let [id, pool] = ['', ''];
    const active = () =>
      until(
        () => guests.call('GET', `${lbaas}/loadbalancers/${id}`),
        (one) => one.provisioning_status === 'ACTIVE',
      );
    const setMembers = async (...members: readonly object[]): Promise<void> => {
      await guests.call('PUT', `${lbaas}/pools/${pool}/members`, { members });
      await active();
    };
    const first = await guests.traffic(protocol, async (seen) => {
      const listeners = [
        {
          protocol,
          protocol_port: 80,
          default_pool: { protocol, lb_algorithm: 'ROUND_ROBIN', members: [member('a')] },
        },
      ];
      const loadbalancer = {
        name: protocol,
        vip_subnet_id: guests.subnetId,
        vip_address: addresses[protocol],
        listeners,
      };
      const created = await guests.call('POST', `${lbaas}/loadbalancers`, { loadbalancer });
      [id, pool] = [created.id, created.pools[0].id];
      await until(async () => seen.some(({ name }) => name === 'a'), Boolean, {
        timeoutMs: 60_000,
      });
    });
    time(`${protocol}: ms to the first answer`, first.find(({ name }) => name === 'a')?.answeredMs);
    await active();

    const open = guests.get(protocol, '/cgi-bin/slow');
    await sleep(1_000);
    const moved = await guests.traffic(protocol, () =>
      setMembers(member('a', 0), member('b')).then(() => sleep(2_000)),
    );
    time(
      `${protocol}: ms until only the new member gets connections`,
      moved[moved.findLastIndex(({ name }) => name !== 'b') + 1]?.sentMs,
    );
    expect(await open).toBe('a');

    const busy = await guests.traffic(protocol, async () => {
      for (let change = 0; change < 20; change++)
        await setMembers(member('b'), ...(change % 2 ? [] : [member('a', 1 + change)]));
    });
    figure(
      `${protocol}: failed of ${busy.length} connections during 20 changes`,
      busy.filter(({ name }) => name === '').length,
      0,
    );
  });

  test('HAProxy is small, and is back after it is killed', async () => {
    const [{ id }] = await guests.call('GET', '/load-balancer/v2/octavia/amphorae');
    const namespace =
      fs.readdirSync('/run/netns').find((name) => name.endsWith(id.slice(0, 8))) ?? '';
    await sleep(2_000);
    const pids = (await runOk('ip', ['netns', 'pids', namespace])).trim().split('\n');
    const read = (pid: string, name: string): string =>
      fs.readFileSync(`/proc/${pid}/${name}`, 'utf8');
    const kib = pids.reduce(
      (sum, pid) => sum + Number(/^Pss: +(\d+)/m.exec(read(pid, 'smaps_rollup'))?.[1]),
      0,
    );
    figure('MB of one instance (PSS)', Math.round(kib / 1_000), 25);
    const master = pids.find((pid) => /^NSpid:.*\t1$/m.test(read(pid, 'status')));
    process.kill(Number(master), 'SIGKILL');
    const seen = await guests.traffic('HTTP', () => sleep(5_000));
    time(
      'ms of refusals after SIGKILL',
      seen[seen.findLastIndex(({ name }) => name === '') + 1]?.sentMs,
    );
  });

  test('the dashboard creates one, and shows its health in the topology', async () => {
    const person = await DashboardUser.before(cloud);
    const { page } = person;
    try {
      await person.logIn();
      await person.show('load-balancers?new');
      await person.field('Subnet').selectOption(guests.subnetId);
      await page.getByRole('checkbox', { name: addresses.a }).check();
      await person.submit({ Name: 'front', 'Health check path': 'x' }, 'This value is not valid');
      await person.submit({ 'Health check path': '/' });
      await person.link('front').click();
      await person.button('Allocate floating IP').click();
      await person.button('Add member').click();
      await person.submit({ 'Member port': '81' });
      await page.getByText('Degraded').first().waitFor();
      expect(await person.accessibilityViolations()).toEqual([]);
      await person.show('networks');
      await page.getByText('Degraded').first().waitFor();
    } finally {
      await person.close();
    }
  });
});
