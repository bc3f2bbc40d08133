/** The names, tunnel addresses and device tags of compute hosts. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, Failure } from '#common';
import type { EnrolledHost, EnrolledHosts } from '#compute-hooks';
import type { DataFolder } from '#membership/folder/data-folder';

const List = Type.Object({
  version: Type.Literal(1),
  hosts: Type.Array(
    Type.Object({ name: Type.String(), tunnel: Type.String(), fingerprint: Type.String() }),
  ),
});

/** Imports the host list that earlier releases stored in `hosts.json`. */
export async function importHostList(
  folder: DataFolder,
  members: EnrolledHosts,
  clock: Clock,
): Promise<void> {
  const path = folder.path('hosts.json');
  if (!fs.existsSync(path)) return;
  const document: unknown = JSON.parse(fs.readFileSync(path, 'utf8'));
  if (!Value.Check(List, document))
    throw new Failure(
      'corrupt',
      'hosts-damaged',
      'The list of compute hosts is damaged. Restore the file from a backup, or remove it and add the hosts again',
      {
        facts: { path },
      },
    );
  for (const host of document.hosts) await members.put(clock.nowUs(), () => host);
  fs.rmSync(path);
}

/** The name of this machine, followed by those of its simulated hosts. */
export const hostNames = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => hostname() + (at === 0 ? '' : `-${at + 1}`));

/** The address at this index of the range, with its prefix length. */
export function tunnelAddress(range: string, index: number): string {
  const [first = '', bits = '24'] = range.split('/');
  const number = first.split('.').reduce((sum, part) => sum * 256 + Number(part), 0) + index;
  const parts = [24, 16, 8, 0].map((shift) => Math.floor(number / 2 ** shift) % 256);
  if (index >= 2 ** (32 - Number(bits)) - 1)
    throw new Failure(
      'busy',
      'tunnel-range-full',
      'No tunnel address is free for the compute host. Remove an unused host',
      {
        facts: { range },
      },
    );
  return `${parts.join('.')}/${bits}`;
}

/** The first tunnel address that no host uses. */
export function freeTunnel(range: string, hosts: readonly EnrolledHost[]): string {
  const taken = new Set(hosts.map(({ tunnel }) => tunnel));
  for (let index = 2; ; index++) {
    const address = tunnelAddress(range, index);
    if (!taken.has(address)) return address;
  }
}

/** This machine's uplink to the other hosts. `nic` is the setting `network.tunnelNic`. */
export function uplinkOf(tunnel: string, tag: string, nic: string) {
  const [address = '', bits] = tunnel.split('/');
  return {
    device: 'uplink',
    address,
    prefixLength: Number(bits),
    bridge: `pb-${tag}`,
    ...(nic === '' ? {} : { nic }),
  };
}

/** Distinguishes the network devices of hosts, also when they share a machine. */
export function hostTag(clusterId: string, name: string): string {
  return createHash('sha256').update(`${clusterId}/${name}`).digest('hex').slice(0, 6);
}

/** The tag of a host on the controller's machine. No cluster tag ends in `x`. */
export const localHostTag = (clusterTag: string, at: number): string =>
  at === 0 ? clusterTag : `${clusterTag.slice(0, 5)}x`;

/** Part of the names of the cloud's bridges and of the first machine's network devices. */
export const clusterTag = (clusterId: string): string => clusterId.replaceAll('-', '').slice(0, 6);

/** Stored in place of a fingerprint. No certificate matches it. */
export const memberFingerprint = (memberId: string): string => `member ${memberId}`;
export const memberIdOf = (fingerprint: string): string | undefined =>
  /^member (.+)/.exec(fingerprint)?.[1];
