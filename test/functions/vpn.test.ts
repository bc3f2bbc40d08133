/** IPsec and WireGuard with real traffic on two hosts. The peers are network namespaces. */
// @covers cloud/network/functions
// @needs root networks busybox python3 ipsec wireguard bubblewrap curl iputils-ping tcpdump wireguard-tools

import * as fs from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { algorithms } from '../../cloud/network/resources/vpn/crypto-policies.ts';
import { type Guest, readOverTcp, sh } from '../../cloud/network/testing/lab.ts';
import { admin, alice, type Json } from '../../cloud/network/testing/test-network.ts';
import { addressOf, type PluggedGuest, TwoHosts } from '../../cloud/network/testing/two-hosts.ts';
import { type Office, swanctlOf, VpnPeer } from './vpn-peers.ts';
import {
  type Connection,
  callOk,
  connectOffice,
  expectDownload,
  lan,
  populate,
} from './vpn-site.ts';

const tag = `fv${process.pid % 10_000}`;
const soon = { timeoutMs: 30_000 };
const everyCharacter = String.fromCharCode(...Array.from({ length: 127 }, (_, at) => at + 1));
const psk = `0x${everyCharacter}\0"\n}\ninclude other.conf\né`;

let site: TwoHosts;
let server: PluggedGuest;
let other: PluggedGuest;
let office: PluggedGuest;
let peer: VpnPeer;
let router: Json;

const make = (path: string, member: string, body: object) =>
  site.world.make(alice, `vpn/${path}`, member, body);

const call = (method: string, path: string, body?: object) => callOk(site, method, path, body);

const queryServer = (from: Guest) =>
  readOverTcp(`ip netns exec ${from.namespace}`, addressOf(server.port), 80);

function processesOf(kind: string): { pid: number; name: string; pssMb: number; rssMb: number }[] {
  const found = site.world.networks.status().functions?.find((one) => one.kind === kind);
  const pids = sh(`ip netns pids pf-${tag}0-${found?.instances[0]?.id.slice(0, 8)}`).match(/\d+/g);
  return (pids ?? []).map((pid) => {
    const read = (file: string): string => fs.readFileSync(`/proc/${pid}/${file}`, 'utf8');
    const mb = (field: RegExp): number => Number(field.exec(read('smaps_rollup'))?.[1]) / 1_024;
    return {
      pid: Number(pid),
      name: read('comm').trim(),
      pssMb: mb(/^Pss: +(\d+)/m),
      rssMb: mb(/^Rss: +(\d+)/m),
    };
  });
}

function expectSmall(kind: string): void {
  const sum = (field: 'pssMb' | 'rssMb') =>
    processesOf(kind).reduce((all, one) => all + one[field], 0);
  console.log(`${kind}: PSS ${sum('pssMb').toFixed(1)} MB, RSS ${sum('rssMb').toFixed(1)} MB`);
  expect(sum('pssMb')).toBeLessThan(20);
}

const killDaemon = (kind: string, program: string) =>
  process.kill(
    processesOf(kind).find(({ name }) => name === program)?.pid ?? expect.fail('no daemon'),
    'SIGKILL',
  );

describe('VPN', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    site = await TwoHosts.open(tag);
    ({ router, server, other, office } = await populate(site));
    peer = new VpnPeer(office.guest.namespace, site.lab.folder);
  });
  afterAll(async () => {
    await peer?.kill();
    await site.close();
  });

  describe('between sites', () => {
    let service: Json;
    let path = '';
    const status = () => call('GET', path);
    const change = (body: object) => call('PUT', path, { ipsec_site_connection: body });
    const startPeer = (more: Partial<Office> = {}) =>
      peer.strongSwan(swanctlOf({ psk, gateway: String(service.external_v4_ip), ...more }));
    const untilReached = (address = lan) =>
      until(async () => expect(await server.guest.reaches(address, 1)).toBe(true), soon);

    async function connect({ more, ...values }: Partial<Connection>): Promise<void> {
      if (path !== '') await call('DELETE', path);
      const named = { more: { name: everyCharacter, ...more } };
      path = await connectOffice(site, { serviceId: service.id, office, psk, ...values, ...named });
    }

    /** The peer stays passive, and the connection has the default DPD interval of 30 s. */
    async function expectRecovery(more: Partial<Office>): Promise<void> {
      const killedMs = performance.now();
      await startPeer(more);
      await untilReached();
      const tookS = (performance.now() - killedMs) / 1_000;
      console.log(`IKEv${more.version}: traffic ${tookS.toFixed(1)} s after the peer was killed`);
    }

    beforeAll(async () => {
      service = await make('vpnservices', 'vpnservice', {
        router_id: router.id,
        name: everyCharacter,
      });
    });

    test('IKEv1 takes any character in the key, needs little memory, and recovers', async () => {
      await startPeer();
      await connect({});
      await until(
        async () =>
          expect(await status()).toMatchObject({ status: 'ACTIVE', status_reason: null, psk }),
        soon,
      );
      await untilReached();
      expectSmall('ipsec');
      await expectRecovery({ version: 1 });
    });

    test('the default policies carry traffic both ways, and only for the chosen subnet', async () => {
      await until(async () => expect(await queryServer(office.guest)).toBe(`hello ${lan}`), soon);
      await expectDownload(office, server);
      expect(await other.guest.reaches(lan)).toBe(false);
    });

    test('a killed daemon reconnects, and a restart of the cloud leaves it alone', async () => {
      killDaemon('ipsec', 'charon');
      await untilReached();
      peer.log = '';
      await site.restart(() => untilReached());
      await until(async () => expect(await status()).toMatchObject({ status: 'ACTIVE' }), soon);
      expect(peer.log).not.toContain('initiating');
    });

    test('IKEv2 distinguishes a wrong key from wrong policies, and recovers', async () => {
      const esp = {
        encryption_algorithm: 'aes-256-gcm-16',
        auth_algorithm: 'sha256',
        pfs: 'group19',
      };
      const modern = { version: 2, ike: 'aes256gcm16-prfsha256-ecp256', esp: 'aes256gcm16-ecp256' };
      const reason = async () => String((await status()).status_reason);
      await connect({ esp, ike: { ...esp, ike_version: 'v2' }, more: { psk: 'wrong' } });
      await until(async () => expect(await reason()).toMatch('No proposal'), soon);
      await startPeer(modern);
      await until(async () => expect(await reason()).toMatch('Authentication failed'), soon);
      await change({ psk });
      await untilReached();
      await expectRecovery(modern);
      await change({ admin_state_up: false });
      await until(async () => expect(await status()).toMatchObject({ status: 'DOWN' }), soon);
      expect(await office.guest.receives('icmp', () => server.guest.reaches(lan))).toBe(false);
    });

    test('nothing passes the gateway unencrypted', async () => {
      await peer.kill();
      await change({ admin_state_up: true });
      await office.guest.run(`ip route add 10.1.0.0/24 via ${service.external_v4_ip} src ${lan}`);
      const inward = () => office.guest.reaches(addressOf(server.port));
      expect(await server.guest.receives('icmp', inward)).toBe(false);
      expect(await office.guest.receives('icmp', () => server.guest.reaches(lan))).toBe(false);
      await office.guest.run('ip route delete 10.1.0.0/24');
    });

    test('a responder carries IPv6', async () => {
      const more = { initiator: 'response-only' };
      await connect({
        more,
        ike: { ike_version: 'v2' },
        subnet: 'a subnet6',
        cidr: 'fd00:50::/64',
      });
      await until(async () => expect(await status()).toMatchObject({ status: 'DOWN' }), soon);
      await startPeer({
        version: 2,
        initiates: true,
        local: 'fd00:50::/64',
        remote: 'fd00:1::/64',
      });
      await untilReached('fd00:50::1');
    });

    test('a second site with two subnets is added and removed without disturbing the first', async () => {
      const branch = await site.server(admin, 'p', 'public', site.hosts[0], {
        port_security_enabled: false,
      });
      for (const address of [`${addressOf(branch.port)}/24`, '192.168.60.1'])
        await branch.guest.run(`ip address add ${address} dev eth0`);
      const second = new VpnPeer(branch.guest.namespace, site.lab.folder);
      onTestFinished(() => second.kill());
      const gateway = String(service.external_v4_ip);
      const configuration = swanctlOf({
        gateway,
        psk: 'other',
        local: '192.168.60.0/24',
        remote: '10.0.0.0/14',
      });
      await second.strongSwan(configuration.replace('office.example', 'branch.example'));
      const endpoints = [site.id('a subnet'), site.id('b subnet')];
      const both = await make('endpoint-groups', 'endpoint_group', { type: 'subnet', endpoints });
      const first = path;
      [path, peer.log] = ['', ''];
      const more = {
        psk: 'other',
        peer_id: 'branch.example',
        peer_address: addressOf(branch.port),
        local_ep_group_id: both.id,
      };
      await connect({ more, cidr: '192.168.60.0/24' });
      await untilReached('192.168.60.1');
      await until(async () => expect(await other.guest.reaches('192.168.60.1')).toBe(true), soon);
      await until(async () => expect(await status()).toMatchObject({ status: 'ACTIVE' }), soon);
      await call('DELETE', path);
      path = first;
      await until(async () => expect(await status()).toMatchObject({ status: 'ACTIVE' }), soon);
      await untilReached('fd00:50::1');
      expect(peer.log).not.toContain('DELETE');
    });

    test('every algorithm that the API accepts is negotiated', { timeout: 600_000 }, async () => {
      const { encryption, auth, pfs } = algorithms;
      const groups =
        'modp1024-modp1536-modp2048-modp3072-modp4096-modp6144-modp8192-ecp192-ecp224-ecp256-ecp384-ecp521-' +
        'modp1024s160-modp2048s224-modp2048s256-ecp224bp-ecp256bp-ecp384bp-ecp512bp-x25519';
      const aead = encryption
        .slice(4)
        .map((name) => name.replaceAll('-', ''))
        .join('-');
      const classic = `3des-aes128-aes192-aes256-sha1-sha256-sha384-sha512-aesxcbc-${groups}`;
      const ike = `${classic},${aead}-prfsha1-prfsha256-prfsha384-prfsha512-prfaesxcbc-${groups}`;
      await startPeer({ version: 2, ike, esp: `${classic},${aead}-${groups}` });
      for (const [at, encryption_algorithm] of encryption.entries()) {
        const esp = {
          encryption_algorithm,
          auth_algorithm: auth[(at + 1) % auth.length],
          pfs: pfs[at % pfs.length],
        };
        await connect({ esp, ike: { ...esp, ike_version: 'v2' } });
        await until(async () => expect(await status()).toMatchObject({ status: 'ACTIVE' }));
        await untilReached();
      }
    });
  });

  test('a remote user connects with the returned file, to the granted subnets, until revoked', async () => {
    const create = (more: object) =>
      make('remote-users', 'remote_user', { router_id: router.id, name: everyCharacter, ...more });
    const user = await create({ subnet_ids: [site.id('a subnet')] });
    const colleague = await create({});
    const show = ({ id }: Json) => call('GET', `vpn/remote-users/${id}`);
    await until(
      async () => expect(await show(user)).toMatchObject({ status: 'ACTIVE', connected: false }),
      soon,
    );
    await peer.wireGuard(String(user.configuration));
    await until(
      async () => expect(await queryServer(office.guest)).toBe(`hello ${user.address}`),
      soon,
    );
    await expectDownload(office, server);
    await until(async () => expect(await show(user)).toMatchObject({ connected: true }), soon);
    expectSmall('wireguard');

    killDaemon('wireguard', 'wireguard-go');
    await peer.wireGuard(String(user.configuration).replace('10.1.0.0/24', '10.0.0.0/14'));
    await until(
      async () => expect(await queryServer(office.guest)).toBe(`hello ${user.address}`),
      soon,
    );
    expect(await office.guest.reaches(addressOf(other.port))).toBe(false);

    await call('DELETE', `vpn/remote-users/${user.id}`);
    await until(
      async () => expect(await show(colleague)).toMatchObject({ status: 'ACTIVE' }),
      soon,
    );
    expect(await queryServer(office.guest)).toBeUndefined();
    await peer.wireGuard(String(colleague.configuration));
    await until(
      async () => expect(await office.guest.reaches(addressOf(other.port))).toBe(true),
      soon,
    );
  });
});
