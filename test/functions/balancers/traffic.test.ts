/** Each load balancer feature with real traffic, on OVN and HAProxy. */
// @covers cloud/balancer cloud/network/balancing
// @needs root networks balancers bubblewrap curl openssl python3

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { admin, alice, bob } from '../../../cloud/network/testing/test-network.ts';
import { addresses, listener, member, monitor, pool, Site } from './site.ts';

const soon = { timeoutMs: 20_000 };

describe('a load balancer', { timeout: 300_000 }, () => {
  let site: Site;
  beforeAll(async () => {
    site = await Site.open();
    await site.populate();
  }, 300_000);
  afterEach(() => site.clear());
  afterAll(() => site.close(), 120_000);

  const file = (name: string): string => join(site.hosts.lab.folder, name);
  const answeredBy = (members: string, ...args: Parameters<Site['answering']>) =>
    until(async () => expect(await site.answering(...args)).toBe(members), soon);
  const healthBecomes = (statuses: string, of: { id: string }) =>
    until(async () => expect(await site.health(of)).toBe(statuses), soon);
  const functions = () => site.hosts.world.networks.status().functions;

  /** Returns a function that sends a request over one connection, and waits for the answer. */
  function connect(from: string, address: string): () => Promise<void> {
    const child = spawn(
      'ip',
      site.within(from, 'bash', '-c', `exec 3<>/dev/tcp/${address}/80; cat <&3 & cat >&3`),
    );
    return async () => {
      child.stdout.read(child.stdout.readableLength);
      child.stdin.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
      await until(
        async () =>
          expect(await String(child.stdout.read(child.stdout.readableLength))).toContain('200 OK'),
        soon,
      );
    };
  }

  test('forwards TCP in OVN from everywhere, and drains without cutting connections', async () => {
    const created = await site.create([
      listener('TCP', 80, { members: [member('a')], healthmonitor: monitor('TCP') }),
    ]);
    const [vip, floating, members] = [
      created.vip_address,
      await site.float(created),
      `pools/${created.pools[0].id}/members`,
    ];
    for (const from of ['client', 'a', 'b']) await answeredBy('a', vip, from);
    for (const from of ['h1', 'client']) await answeredBy('a', floating, from);
    expect(await site.curl(vip)).toContain(addresses.client);
    const open = [connect('client', vip), connect('h1', floating)];
    for (const request of open) await request();
    await site.api.ok('PUT', members, {
      members: [member('a', { weight: 0 }), member('b'), member('client')],
    });
    await healthBecomes('DRAINING,ONLINE,ERROR', created.pools[0]);
    await answeredBy('b', vip);
    await answeredBy('b', floating, 'h1');
    for (const request of open) await request();
    expect(functions()).toEqual([]);
    await site.api.ok('PUT', `listeners/${created.listeners[0].id}`, {
      listener: { connection_limit: 100 },
    });
    await site.settled(created);
    await until(async () => expect(await site.curl(vip)).toMatch(/^b .*\.\d{1,2}\n/), soon);
    for (const request of open) await request();
  });

  test('applies weights, backups, source hashing and allowed CIDRs in OVN', async () => {
    const created = await site.create([
      listener('TCP', 80, {}, { allowed_cidrs: ['10.2.0.0/24', '192.0.2.0/25'] }),
      listener('TCP', 81, { lb_algorithm: 'SOURCE_IP' }, { allowed_cidrs: ['172.24.4.1/32'] }),
      listener('TCP', 82, {
        members: [member('client'), member('b', { backup: true })],
        healthmonitor: monitor('TCP'),
      }),
      listener('TCP', 83, { members: [member('a', { weight: 9 }), member('b')] }),
    ]);
    const [vip, floating] = [created.vip_address, await site.float(created)];
    await until(
      async () => expect(await site.answering(`${floating}:81`, 'h1')).toHaveLength(1),
      soon,
    );
    await answeredBy('ab', vip, 'b');
    expect([await site.answering(vip), await site.answering(floating, 'h1')]).toEqual(['', '']);
    await answeredBy('b', `${vip}:82`);
    const answers = await site.curl('-H', 'Connection: close', ...Array(100).fill(`${vip}:83`));
    expect(answers.match(/^a/gm)?.length).toBeGreaterThan(68);
  });

  test('forwards UDP, checked by OVN or by HTTP', async () => {
    const udp = (
      port: number,
      healthmonitor: object,
      names: readonly ('a' | 'b' | 'client')[],
      more = {},
    ) =>
      listener('UDP', port, {
        protocol: 'UDP',
        healthmonitor,
        members: names.map((name) => member(name, { protocol_port: 5353, ...more })),
      });
    const created = await site.create([
      udp(70, monitor('UDP-CONNECT'), ['a', 'client']),
      udp(71, monitor('HTTP', { url_path: '/health' }), ['a', 'b'], { monitor_port: 80 }),
    ]);
    const repliesMatch = (port: number, replies: RegExp) => {
      const script = `for n in {1..16}; do exec 3<>/dev/udp/${created.vip_address}/${port}; echo >&3; read -t 1 -n 1 -u 3 || exit; echo -n $REPLY; done`;
      return until(
        async () => expect(await site.run('client', 'bash', '-c', script)).toMatch(replies),
        soon,
      );
    };
    await healthBecomes('ONLINE,ERROR', created.pools[0]);
    await repliesMatch(70, /^a{16}$/);
    await repliesMatch(71, /ab|ba/);
    fs.writeFileSync(file('a.sick'), '');
    await repliesMatch(71, /^b{16}$/);
  });

  test('serves a VIP without a router, on IPv6 and on the external network', async () => {
    const { hosts } = site;
    const isolated = await site.create(
      [
        listener('TCP', 80, { members: [member('c')] }),
        listener('HTTP', 81, { members: [member('c')] }),
      ],
      { vip_subnet_id: hosts.id('c subnet') },
    );
    for (const port of [80, 81]) await answeredBy('c', `${isolated.vip_address}:${port}`, 'c');
    const listeners = [
      listener('TCP', 80, { members: [member('c', { subnet_id: hosts.id('c subnet') })] }),
    ];
    const six = await site.create(listeners, { vip_subnet_id: hosts.id('a subnet6') });
    await answeredBy('c', `http://[${six.vip_address}]`);
    const external = await site.create(listeners, {
      vip_subnet_id: null,
      vip_network_id: hosts.id('public'),
    });
    await answeredBy('c', external.vip_address, 'h1');
  });

  test("obeys the security groups and the state of its VIP's port, also in HAProxy", async () => {
    const { world } = site.hosts;
    const listeners = [
      listener('HTTP', 80, { members: [member('a', { subnet_id: site.hosts.id('a subnet') })] }),
    ];
    const external = { vip_subnet_id: null, vip_network_id: site.hosts.id('public') };
    for (const [from, vip] of [
      ['client', {}],
      ['h1', external],
    ] as const) {
      const { vip_address: address, vip_port_id } = await site.create(listeners, vip);
      const update = (port: object) =>
        world.call(alice, 'PUT', `/v2.0/ports/${vip_port_id}`, { port });
      const { id } = await world.make(alice, 'security-groups', 'security_group', {});
      await answeredBy('a', address, from);
      await update({ security_groups: [id] });
      await answeredBy('', address, from);
      const http = {
        direction: 'ingress',
        protocol: 'tcp',
        port_range_min: 80,
        port_range_max: 80,
      };
      await world.make(alice, 'security-group-rules', 'security_group_rule', {
        ...http,
        security_group_id: id,
      });
      await answeredBy('a', address, from);
      await update({ admin_state_up: false });
      await answeredBy('', address, from);
    }
  });

  test('does not reach a network that it is not attached to', async () => {
    const members = [member('a'), member('c')];
    const created = await site.create(
      [listener('HTTP', 80, { members, healthmonitor: monitor('TCP') })],
      { vip_subnet_id: site.hosts.id('c subnet') },
    );
    await healthBecomes('ERROR,ONLINE', created.pools[0]);
    await answeredBy('c', created.vip_address, 'c');
  });

  test('proxies HTTP with headers, cookies, the PROXY protocol and statistics', async () => {
    const members = [member('a'), member('b', { subnet_id: site.hosts.id('b subnet') })];
    const created = await site.create([
      listener(
        'HTTP',
        80,
        { members },
        {
          insert_headers: {
            'X-Forwarded-For': 'true',
            'X-Forwarded-Port': 'True',
            'X-Forwarded-Proto': 'true',
          },
        },
      ),
      listener('TCP', 81, { protocol: 'PROXY', lb_algorithm: 'SOURCE_IP_PORT' }),
      listener('HTTP', 82, { session_persistence: { type: 'HTTP_COOKIE' } }),
      listener('HTTP', 83, { session_persistence: { type: 'APP_COOKIE', cookie_name: "se'ss#$" } }),
      listener('HTTP', 84, { session_persistence: { type: 'SOURCE_IP' } }),
    ]);
    const vip = created.vip_address;
    await answeredBy('ab', `${vip}:81`);
    expect(await site.curl(`${vip}/headers`)).toContain(
      `for: ${addresses.client}\nx-forwarded-port: 80\nx-forwarded-proto: http\n`,
    );
    expect(await site.curl(`${vip}:81/headers`)).toContain(
      `PROXY TCP4 ${addresses.client} ${vip} `,
    );
    for (const port of [82, 83, 84])
      expect(await site.answering(`${vip}:${port}`, 'client', '-b', '')).toHaveLength(1);
    await answeredBy('ab', `${vip}:83`);
    await site.api.ok('DELETE', `listeners/${created.listeners[1].id}`);
    await site.settled(created);
    await answeredBy('b', `${vip}:83`, 'client', '-b', "se'ss#$=b");
    const statistics = () => site.api.ok('GET', `listeners/${created.listeners[2].id}/stats`);
    await until(
      async () =>
        expect(await statistics()).toMatchObject({ total_connections: 24, active_connections: 0 }),
      soon,
    );
    expect((await statistics()).bytes_out).toBeGreaterThan(2_400);
    await site.hosts.restart(async () => expect(await site.answering(vip)).toBe('ab'));
    await site.settled(created);
    expect((await site.api.call(admin, 'PUT', `loadbalancers/${created.id}/failover`)).status).toBe(
      202,
    );
    await site.settled(created);
    await answeredBy('ab', vip);
    expect(await statistics()).toMatchObject({ total_connections: 24 });
  });

  test('monitors members, and remembers a failed one across a reload', async () => {
    const secure = [member('a', { monitor_port: 443 }), member('b')];
    const created = await site.create([
      listener('HTTP', 80, {
        healthmonitor: monitor('HTTP', {
          url_path: '/health?"\'#\\$a%[b]',
          http_version: 1.1,
          expected_codes: '200, 204',
        }),
      }),
      listener('HTTP', 81, {
        healthmonitor: monitor('PING'),
        members: [member('a'), member('b', { monitor_address: '10.1.0.250' })],
      }),
      listener('HTTP', 82, { healthmonitor: monitor('HTTPS'), members: secure }),
      listener('HTTP', 83, { healthmonitor: monitor('TLS-HELLO'), members: secure }),
    ]);
    fs.writeFileSync(file('b.sick'), '');
    for (const one of created.pools) await healthBecomes('ONLINE,ERROR', one);
    await site.api.ok('PUT', `listeners/${created.listeners[0].id}`, {
      listener: { timeout_client_data: 9_000 },
    });
    await site.settled(created);
    expect(await site.answering(`${created.vip_address}:81`)).toBe('a');
    expect(await site.api.ok('GET', `loadbalancers/${created.id}`)).toMatchObject({
      operating_status: 'DEGRADED',
    });
    fs.rmSync(file('b.sick'));
    await answeredBy('ab', created.vip_address);
  });

  test('follows L7 policies, and takes every special character literally', async () => {
    const punctuation = '!"#$%&\'()*+,-./:;<=>?@[\\]^_`{|}~';
    const values = [
      ...punctuation,
      punctuation,
      '-f /config/global.cfg',
      '"$PATH"',
      '%[env(PATH)]',
      'a } || { always_true',
      '\\x41\\n',
      'ü\u2028ß',
    ];
    const key = "!#$%&'*+.^_`|~-";
    const location = (value: string): string => `http://a.test/${value.replace(/[^!-~]/g, '')}`;
    const rule = (type: string, compare_type: string, value: string, more = {}) => ({
      type,
      compare_type,
      value,
      ...more,
    });
    const l7policies = [
      ...values.map((value) => ({
        name: `${value}\nlisten x`,
        action: 'REDIRECT_TO_URL',
        redirect_url: location(value),
        rules: [rule('HEADER', 'EQUAL_TO', value, { key })],
      })),
      {
        action: 'REDIRECT_TO_POOL',
        redirect_pool: pool({ members: [member('b')] }),
        rules: [rule('PATH', 'REGEX', '^/v\\d+/')],
      },
      {
        action: 'REJECT',
        rules: [
          rule('FILE_TYPE', 'EQUAL_TO', 'exe'),
          rule('COOKIE', 'CONTAINS', 'yes', { key, invert: true }),
        ],
      },
      {
        action: 'REDIRECT_PREFIX',
        redirect_prefix: 'https://new.test/',
        redirect_http_code: 308,
        rules: [rule('HOST_NAME', 'ENDS_WITH', 'old.test')],
      },
    ];
    const { vip_address: vip } = await site.create([
      listener('HTTP', 80, { members: [member('a')] }, { l7policies }),
    ]);
    await answeredBy('a', vip);
    for (const value of values)
      expect(await site.curl('-i', '-H', `${key}: ${value}`, vip)).toContain(
        `location: ${location(value)}\r\n`,
      );
    expect(await site.curl(`${vip}/v2/a.exe`)).toContain('403');
    expect(await site.curl('-b', `${key}=yes`, `${vip}/v2/a.exe`)).toMatch(/^b /);
    expect(await site.curl('-i', '-H', 'Host: www.OLD.test:80', `${vip}/x`)).toMatch(
      / 308 .*https:\/\/new.test\/x/s,
    );
  });

  test('terminates TLS from PKCS12 and containers, even after the secrets are deleted', async () => {
    await site.run(
      'client',
      'sh',
      '-c',
      'openssl pkcs12 -export -in one.crt -inkey one.key -passout pass: -out one.p12; echo -n secret >phrase; openssl pkey -in two.key -aes128 -passout file:phrase -out two.locked; echo "\\" verify none" >>two.crt',
    );
    const store = (name: string): Promise<string> =>
      site.api.ok('POST', '/key-manager/v1/secrets', {
        payload: fs.readFileSync(file(name), 'base64'),
        payload_content_type: 'application/octet-stream',
        payload_content_encoding: 'base64',
      });
    const [bundle, certificate] = [await store('one.p12'), await store('two.crt')];
    const parts = {
      certificate,
      private_key: await store('two.locked'),
      private_key_passphrase: await store('phrase'),
    };
    const secret_refs = Object.entries(parts).map(([name, secret_ref]) => ({ name, secret_ref }));
    const container = await site.api.ok('POST', '/key-manager/v1/containers', {
      type: 'certificate',
      secret_refs,
    });
    const encrypted = (ca: string) => ({
      tls_enabled: true,
      ca_tls_container_ref: ca,
      members: [member('a', { protocol_port: 443 })],
    });
    const listeners = [
      listener(
        'TERMINATED_HTTPS',
        443,
        {},
        { default_tls_container_ref: bundle, sni_container_refs: [container], hsts_max_age: 60 },
      ),
      listener('TERMINATED_HTTPS', 444, encrypted(await store('one.crt')), {
        default_tls_container_ref: bundle,
        client_ca_tls_container_ref: certificate,
        client_authentication: 'MANDATORY',
        insert_headers: { 'X-SSL-Client-CN': 'true' },
      }),
      listener('HTTP', 80, encrypted(certificate)),
    ];
    const loadbalancer = { listeners, vip_network_id: site.hosts.id('public') };
    expect((await site.api.call(bob, 'POST', 'loadbalancers', { loadbalancer })).text).toContain(
      'you may not read it',
    );
    const created = await site.create(listeners);
    const path = `listeners/${created.listeners[0].id}`;
    expect(
      (
        await site.api.call(alice, 'PUT', path, {
          listener: { default_tls_container_ref: certificate },
        })
      ).text,
    ).toContain('no unencrypted private key');
    await site.api.ok('DELETE', new URL(bundle).pathname);
    await site.api.ok('PUT', path, { listener: { tls_versions: ['TLSv1.3'] } });
    await site.settled(created);
    const get = (name: string, port: number, ...args: string[]) =>
      site.curl(
        '-i',
        '--cacert',
        `${name}.crt`,
        '--connect-to',
        `::${created.vip_address}:`,
        ...args,
        `https://${name}.test:${port}/headers`,
      );
    for (const name of ['one', 'two'])
      expect(await get(name, 443)).toMatch(/^HTTP\/2 200.*max-age=60/s);
    expect([await get('one', 443, '--tls-max', '1.2'), await get('one', 444)]).toEqual(['', '']);
    expect(await get('one', 444, '--cert', 'two.crt', '--key', 'two.key')).toContain(
      'x-ssl-client-cn: two.test',
    );
    expect(await site.curl('-m', '9', created.vip_address)).toContain('503');
  });
});
