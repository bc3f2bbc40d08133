/** The calls behind `pileus node`, and the admission of a storage node with a token. */

import type { TLSSocket } from 'node:tls';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, type Random } from '#common';
import { issueCertificate, RpcClient } from '#wire';
import { advice } from '../advice/advice.ts';
import type { MembershipHandlers, NodeListEntry } from '../call-table.ts';
import type { ClusterMap, ClusterNode } from '../cluster-map.ts';
import type { DeviceIds } from '../device-ids.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { mapMismatch } from '../map-release.ts';
import type { Membership } from '../membership.ts';
import { isLoopback } from '../ports.ts';
import { isRemovedNode } from '../removed-devices.ts';
import { newDevice } from '../ring/new-devices.ts';
import { type RingChange, ringChangeRunning } from '../ring/ring-change.ts';
import type { CloudStatus } from '../status/cloud-status.ts';
import { checkMayStop } from '../status/machine-problems.ts';
import { ensureCa, fingerprintOf, trustedCas } from '../tls/certificates.ts';
import { version } from '../version.ts';
import { JoinTokens } from './join-tokens.ts';
import type { NodeSessions } from './node-sessions.ts';

export interface NodeCallsParts {
  readonly folder: DataFolder;
  readonly clusterId: string;
  readonly random: Random;
  readonly membership: Membership;
  readonly deviceIds: DeviceIds;
  readonly links: NodeSessions;
  readonly change: RingChange;
  /** On a member: stores the tokens and device numbers on a majority. */
  shareFiles(): Promise<void>;
  status(): Promise<CloudStatus>;
  /** The cluster port, as nodes reach it. */
  readonly address: { readonly host: string; readonly port: number };
}

const Joining = Type.Object({
  secret: Type.String({ maxLength: 100 }),
  version: Type.String({ maxLength: 63 }),
  host: Type.String({ minLength: 1, maxLength: 255 }),
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  devices: Type.Integer({ minimum: 1, maximum: 64 }),
});

export function nodeCalls(parts: NodeCallsParts): MembershipHandlers<'node-'> {
  const { folder, membership, links, random, clusterId, address } = parts;
  const tokens = new JoinTokens(folder, { clock: membership.clock, random });
  const nodeCalled = (name: string): ClusterNode => {
    const node = membership.map.nodes.find((one) => one.name === name);
    if (node !== undefined) return node;
    throw new Failure(
      'missing',
      'no-such-node',
      `There is no node ${name}. List the nodes with pileus node list`,
    );
  };
  return {
    'node-add': async ({ name, zone, region = 1 }) => {
      membership.mustLead();
      if (membership.map.nodes.some((one) => one.name === name))
        throw new Failure(
          'conflict',
          'node-exists',
          `A node named ${name} already exists. Choose another name`,
        );
      const authority = fingerprintOf(
        (await ensureCa(folder, { clock: membership.clock, random, clusterId })).certificate,
      );
      return { token: tokens.make({ name, zone, region }, { ...address, authority }) };
    },
    'node-list': async () =>
      membership.map.nodes.flatMap((node) => (isRemovedNode(node) ? [] : lineOf(node, parts))),
    'node-remove': async (args) => {
      const node = nodeCalled(args.name);
      const { devices } = membership.map.ring;
      const held = node.devices.filter((id) => devices[id] !== undefined);
      if (parts.change.isRunning) throw ringChangeRunning('node-has-devices');
      if (held.length > 0) {
        const removals = held.map((id) => `--remove ${deviceName(id)}`).join(' ');
        const message = `Node ${node.name} has devices in the ring. First ${advice('remove-devices', { removals })}`;
        throw new Failure('conflict', 'node-has-devices', message);
      }
      await membership.change(
        (map) => ({ ...map, nodes: map.nodes.filter(({ name }) => name !== node.name) }),
        new AbortController().signal,
      );
      links.dismiss(node.name);
      return {};
    },
    'node-may-stop': async (args) => {
      checkMayStop(await parts.status(), args.name);
      return {};
    },
  };
}

function lineOf(
  { name, host, port, devices }: ClusterNode,
  { links }: NodeCallsParts,
): NodeListEntry {
  const link = links.find(name);
  return {
    name,
    host,
    port,
    devices: devices.map(deviceName),
    joined: link !== undefined,
    since: link === undefined ? null : new Date(link.sinceUs / 1000).toISOString(),
    version: link?.version ?? null,
    epoch: link?.epoch ?? null,
    refused: links.whyRefused(name) ?? null,
  };
}

/**
 * The ring could give both machines a replica. Machines on the loopback interface are simulated.
 */
export function whyHostIsTaken(map: Pick<ClusterMap, 'members'>, host: string): string | undefined {
  const member = isLoopback(host) ? undefined : map.members?.find((one) => one.host === host);
  return (
    member &&
    `Member ${member.name} runs at ${host}, and a storage node beside it would count as another machine. Use the token on another machine, or ${advice('add-disk', { there: ` on ${member.name}` })}`
  );
}

/** The machine serves `joining` and `welcome`. Its token is consumed before it gets anything. */
export async function admit(socket: TLSSocket, parts: NodeCallsParts): Promise<void> {
  const { folder, random, clusterId, membership, change } = parts;
  const { clock } = membership;
  const client = new RpcClient(socket, { clock });
  const joining = await client.call('joining', {});
  if (!Value.Check(Joining, joining))
    throw new Failure(
      'invalid',
      'bad-hello',
      "A machine sent an invalid join request. Install the controller's version of Pileus on it",
    );
  const { host, port } = joining;
  const refuse = async (why: string): Promise<never> => {
    await client.call('refused', { why });
    throw new Failure('denied', 'not-admitted', why);
  };
  if (mapMismatch(membership.map, 'The machine', joining.version) !== undefined)
    return refuse(
      `Version ${joining.version} is not compatible with the controller's ${version}. Install the same version`,
    );
  if (membership.isFollower)
    return refuse('The controller has moved. Create another token with pileus node add');
  const taken = whyHostIsTaken(membership.map, host);
  if (taken !== undefined) return refuse(taken);
  const tokens = new JoinTokens(folder, { clock: membership.clock, random });
  const invited = tokens.use(joining.secret);
  if (invited === undefined)
    return refuse(
      'The join token has expired or was already used. Create another with pileus node add',
    );
  const { name, zone, region = 1 } = invited;
  if (membership.map.nodes.some((one) => one.name === name))
    return refuse(`Another machine has already joined as ${name}. Create a token for another name`);
  const authority = await ensureCa(folder, { clock, random, clusterId });
  const issued = await issueCertificate({ authority, random, clock, name, hosts: [host] });
  const devices = parts.deviceIds.allocate(membership.map, joining.devices);
  await parts.shareFiles();
  await client.call('welcome', {
    clusterId,
    name,
    devices,
    authority: trustedCas(folder) ?? authority.certificate,
    certificate: issued.certificate,
    key: issued.key,
  });
  const fingerprint = fingerprintOf(issued.certificate);
  const node: ClusterNode = { name, host, port, devices: [...devices], fingerprint };
  const inRing = devices.map((id) =>
    newDevice({ id, region, zone, ip: host, port, device: deviceName(id) }),
  );
  await change.addDevices(inRing, new AbortController().signal, node);
  client.close();
}
