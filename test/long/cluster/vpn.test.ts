/** An IPsec connection to a strongSwan peer. The servers and the office are network namespaces. */
// @covers cloud/network/functions
// @needs root networks ipsec bubblewrap busybox curl iputils-ping python3

import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { readOverTcp } from '../../../cloud/network/testing/lab.ts';
import { alice } from '../../../cloud/network/testing/test-network.ts';
import { addressOf, TwoHosts } from '../../../cloud/network/testing/two-hosts.ts';
import { swanctlOf, VpnPeer } from '../../functions/vpn-peers.ts';
import { callOk, connectOffice, expectDownload, lan, populate } from '../../functions/vpn-site.ts';

const psk = 'a pre-shared key';

test('the default policies carry traffic both ways, and only for the chosen subnet', async () => {
  const site = await TwoHosts.open(`fv${process.pid % 10_000}`);
  onTestFinished(() => site.close());
  const { router, server, other, office } = await populate(site);
  const service = await site.world.make(alice, 'vpn/vpnservices', 'vpnservice', {
    router_id: router.id,
  });
  const peer = new VpnPeer(office.guest.namespace, site.lab.folder);
  onTestFinished(() => peer.kill());
  await peer.strongSwan(swanctlOf({ psk, gateway: String(service.external_v4_ip) }));
  const path = await connectOffice(site, { serviceId: service.id, office, psk });

  await until(async () =>
    expect(await callOk(site, 'GET', path), peer.log).toMatchObject({
      status: 'ACTIVE',
      status_reason: null,
    }),
  );
  await until(() => server.guest.reaches(lan, 1));
  const inOffice = `ip netns exec ${office.guest.namespace}`;
  await until(async () =>
    expect(await readOverTcp(inOffice, addressOf(server.port), 80)).toBe(`hello ${lan}`),
  );
  await expectDownload(office, server);
  expect(await other.guest.reaches(lan)).toBe(false);
});
