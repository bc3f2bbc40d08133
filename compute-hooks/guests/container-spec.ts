/** A container's start configuration, which replaces DHCP and the metadata service. */

import type { ContainerSpec, PortAddressing } from '../drivers/driver.ts';
import { parseMap } from '../fields.ts';
import { keyForGuest } from '../key-material.ts';
import type { ServerPort } from '../neighbours.ts';
import type { ServerRow } from '../tables.ts';
import { variableOf } from './container-environment.ts';

export function containerSpec(server: ServerRow): ContainerSpec {
  const metadata = parseMap(server.metadata_json);
  const command = metadata['container:command'];
  return {
    hostname: server.hostname.slice(0, 63),
    publicKey: keyForGuest(server.key_data).trim(),
    ...(command && { command: argumentsOf(command) }),
    environment: Object.entries(metadata).flatMap(([key, value]) => {
      const name = variableOf(key);
      return name === undefined ? [] : [`${name}=${value}`];
    }),
  };
}

/** As in a Dockerfile, anything but a JSON array of strings is a shell command. */
function argumentsOf(command: string): string[] {
  try {
    const words: unknown = JSON.parse(command);
    if (Array.isArray(words) && words.every((word) => typeof word === 'string')) return words;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  return ['/bin/sh', '-c', command];
}

export const addressingOf = ({ fixedIps }: ServerPort): PortAddressing => ({
  addresses: fixedIps.map(({ address, cidr }) => `${address}/${cidr.split('/')[1]}`),
  routes: fixedIps.flatMap(({ gateway, version, hostRoutes }) => [
    ...(gateway === undefined
      ? []
      : [{ destination: version === 4 ? '0.0.0.0/0' : '::/0', nexthop: gateway }]),
    ...hostRoutes,
  ]),
  dnsServers: fixedIps.flatMap(({ dnsServers }) => dnsServers),
});
