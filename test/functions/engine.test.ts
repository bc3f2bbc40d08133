/** The engine of network functions on real OVN, with a small web server as the kind. */
// @covers cloud/network/functions
// @needs root networks busybox python3 bubblewrap curl

import * as fs from 'node:fs';
import { join } from 'node:path';
import { Type } from 'typebox';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NetworkFunction } from '#cloud/network';
import { until } from '#common/testing/until';
import type { FunctionKind, Sandbox } from '../../cloud/network/host/functions/kind.ts';
import { type Guest, sh } from '../../cloud/network/testing/lab.ts';
import { alice, bob } from '../../cloud/network/testing/test-network.ts';
import { TwoHosts } from '../../cloud/network/testing/two-hosts.ts';

const Spec = Type.Object({ page: Type.String() });
const sandboxes = new Map<string, Sandbox>();

const web: FunctionKind<typeof Spec> = {
  spec: Spec,
  feature: 'namespaces',
  programs: ['busybox'],
  command: ['busybox', 'httpd', '-f', '-h', '/config'],
  check: ['grep', '-v', 'broken', '/config/index.html'],
  files: ({ page }) => ({ 'index.html': page }),
  drive: (sandbox) => {
    sandboxes.set(sandbox.host.options.hostname, sandbox);
    const events: string[] = [];
    return {
      apply: async ({ page }, before) => void events.push(`${before?.page} to ${page}`),
      observe: async ({ page }) => ({ state: page, events: events.splice(0) }),
    };
  },
};

describe('a network function', { timeout: 120_000 }, () => {
  const tag = `fe${process.pid % 10_000}`;
  const key = { kind: 'web', ownerId: 'site' };
  const events: unknown[] = [];
  const soon = { timeoutMs: 40_000 };
  let site: TwoHosts;
  let own: Guest;
  let foreign: Guest;

  const put = (page: string): Promise<NetworkFunction> =>
    site.world.state.transaction((tx) =>
      site.world.networks.functions.put(tx, {
        ...key,
        projectId: 'aaaa',
        spec: { page },
        ports: [{ device: 'eth0', subnetIds: [site.id('a subnet')], isDefaultRoute: true }],
        placement: { replicas: 2 },
      }),
    );
  const status = () => site.world.networks.status().functions?.[0];
  const first = () => status()?.instances.find(({ host }) => host === site.hosts[0]);
  const address = (): string => first()?.ports[0]?.fixedIps[0]?.ip_address ?? '';
  const page = async (guest = own): Promise<string> =>
    (await guest.run(`curl -s -m 2 http://${address()}/`)).out;
  const sandbox = (): Sandbox => sandboxes.get(site.hosts[0]) ?? expect.fail('no instance');
  const leftovers = (): string[] =>
    ['/run/netns', '/run', '/dev/shm', ...fs.globSync('/sys/fs/cgroup/{,*/}pileus-functions')]
      .flatMap((folder) => fs.readdirSync(folder))
      .filter((name) => new RegExp(`^(pf|pileus-functions)-${tag}`).test(name));

  beforeAll(async () => {
    const kinds = { web: async () => web };
    site = await TwoHosts.open(tag, {}, false, { kinds });
    site.world.networks.functions.register('web', {
      events: async (_stored, more) => void events.push(...more),
    });
    await site.network(alice, 'a', '10.1.0.0/24');
    await site.network(bob, 'b', '10.1.0.0/24');
    own = (await site.server(alice, 'own', 'a', site.hosts[1])).guest;
    foreign = (await site.server(bob, 'foreign', 'b', site.hosts[0])).guest;
    await Promise.all([own.lease(), foreign.lease()]);
  });
  afterAll(async () => {
    await site.close();
    expect(leftovers()).toEqual([]);
  });

  test('runs on two hosts, and serves only its own network', async () => {
    await put('one');
    const instances = [{ state: 'one' }, { state: 'one' }];
    await until(
      async () => expect(await status()).toMatchObject({ phase: 'active', instances }),
      soon,
    );
    await until(async () => expect(await page()).toBe('one'), soon);
    expect(await page(foreign)).toBe('');
    expect(events.splice(0)).toEqual(['undefined to one', 'undefined to one']);
    expect((await put('one')).version).toBe(1);
  });

  test("has no privileges, and sees none of the machine's files, processes or devices", async () => {
    const facts = await sandbox().exec('cat', '/proc/self/status');
    expect(facts).toMatch(/^Uid:\t21\d{8}\t/m);
    expect(facts).toMatch(/^CapBnd:\t0+$/m);
    expect(await sandbox().exec('ls', '/etc')).toBe('ld.so.cache\n');
    await expect(sandbox().exec('ls', site.lab.folder)).rejects.toThrow('No such file');
    await expect(sandbox().exec('touch', '/config/x')).rejects.toThrow('Read-only');
    expect((await sandbox().exec('ls', '/proc')).match(/^\d+$/gm)).toEqual(['1', '2']);
    expect((await sandbox().exec('ip', '-br', 'link')).match(/^\w+/gm)).toEqual(['lo', 'eth0']);
    await sandbox().exec('ln', '-s', `${site.lab.folder}/dhcp.sh`, '/run/link');
    await expect(sandbox().open('link')).rejects.toThrow('is a link');
  });

  test('is held to its memory, and counted on its host', async () => {
    const greedy = sandbox().exec('dd', 'if=/dev/zero', 'of=/dev/null', 'bs=600M', 'count=1');
    await expect(greedy).rejects.toThrow('137');
    expect(await page()).toBe('one');
    const usage = site.world.networks.functions.usage();
    expect(usage.get(site.hosts[0])).toEqual({ memoryMib: 256, vcpus: 1 });
  });

  test('has ports that the owner of the network cannot take', async () => {
    const path = `/v2.0/ports/${first()?.ports[0]?.id}`;
    expect((await site.world.call(alice, 'DELETE', path)).status).toBe(409);
  });

  test('keeps its configuration when a new one is refused', async () => {
    await put('broken');
    await until(() => expect(first()?.reason).toMatch('grep refuses the configuration'), soon);
    expect([first()?.isServing, await page()]).toEqual([true, 'one']);
    await put('two');
    await until(() => expect(events).toEqual(['one to two', 'one to two']), soon);
    expect(await page()).toBe('two');
  });

  test('is restarted even while the cloud is down, and then adopted', async () => {
    const url = `http://${address()}/`;
    await site.restart(async () => {
      const killedMs = performance.now();
      sandbox().signal('SIGKILL');
      await until(async () => expect((await own.run(`curl -s ${url}`)).out).toBe('two'), soon);
      const tookMs = performance.now() - killedMs;
      console.log(`answers ${Math.round(tookMs)} ms after SIGKILL`);
    });
    await until(() => expect(status()?.phase).toBe('active'), soon);
    expect(
      status()
        ?.instances.map(({ restarts }) => restarts)
        .sort(),
    ).toEqual([0, 1]);
    expect(events.slice(2)).toEqual(['undefined to two']);
  });

  test('gets its limits when it is adopted from a release without them', async () => {
    const lists = fs.globSync(`/sys/fs/cgroup/{,pids/}pileus-functions/pf-${tag}*/cgroup.procs`);
    const pidsIn = (list: string) => fs.readFileSync(list, 'utf8').match(/\d+/g)?.sort() ?? [];
    const before = lists.map(pidsIn);
    expect(before).toHaveLength(2);
    await site.restart(async () => {
      for (const list of lists)
        for (const pid of pidsIn(list)) fs.writeFileSync(join(list, '../../../cgroup.procs'), pid);
    });
    await until(() => expect(lists.map(pidsIn)).toEqual(before), soon);
  });

  test('is rebuilt with the same address', async () => {
    const before = address();
    await site.world.state.transaction((tx) => site.world.networks.functions.rebuild(tx, key));
    await until(
      async () => expect(await first()).toMatchObject({ phase: 'active', restarts: 0 }),
      soon,
    );
    await until(async () => expect(await page()).toBe('two'), soon);
    expect(address()).toBe(before);
  });

  test('leaves nothing when it is removed', async () => {
    await site.world.state.transaction((tx) => site.world.networks.functions.remove(tx, key));
    await until(async () => expect(await leftovers()).toEqual([]), soon);
    expect(sh(`ovs-vsctl --db=unix:${site.lab.folder}/h0/db.sock show`)).not.toContain('Port pf');
    // For the teardown to remove.
    await put('three');
    await until(() => expect(status()?.phase).toBe('active'), soon);
  });
});
