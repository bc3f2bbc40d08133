import { expect, test } from 'vitest';
import type { FixedIp, ServerPort } from '../neighbours.ts';
import { networkData } from './documents.ts';

test.each([
  ['slaac', 'ipv6_slaac'],
  ['dhcpv6-stateless', 'ipv6_dhcpv6-stateless'],
  ['dhcpv6-stateful', 'ipv6_dhcpv6-stateful'],
])('network data names the IPv6 address mode: %s', (ipv6AddressMode, type) => {
  const fixedIp: FixedIp = {
    address: 'fd00::5',
    subnetId: 's',
    cidr: 'fd00::/64',
    version: 6,
    ipv6AddressMode,
    dnsServers: [],
    hostRoutes: [],
    dhcp: true,
  };
  const port: ServerPort = {
    id: 'p',
    networkId: 'n',
    networkName: 'net',
    projectId: 'one',
    name: '',
    deviceId: 'd',
    macAddress: 'fa:16:3e:00:00:01',
    mtu: 1442,
    up: true,
    status: 'ACTIVE',
    host: 'h',
    adopted: false,
    securityGroups: [],
    fixedIps: [fixedIp],
  };
  const { networks } = networkData({ ports: [port] });
  expect(networks).toMatchObject([{ type }]);
});
