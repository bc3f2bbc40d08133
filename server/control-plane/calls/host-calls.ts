/** The operator calls of `pileus host`. */

import * as os from 'node:os';
import type { Networks } from '#cloud/network';
import type { Clock } from '#common';
import { Failure, type Random } from '#common';
import type { EnrolledHosts } from '#compute-hooks';
import type { ComputeHostSummary, HostAdded } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';
import {
  clusterTag,
  freeTunnel,
  hostNames,
  memberIdOf,
  tunnelAddress,
  uplinkOf,
} from '#hosts/registry';
import type { DataFolder } from '#membership/folder/data-folder';
import { ensureCa, fingerprintOf, trustedCas } from '#membership/tls/certificates';
import { issueCertificate } from '#wire';
import type { GatewayCalls } from '../../interfaces/storage-calls.ts';

export interface HostCallsParts {
  readonly folder: DataFolder;
  /** Fails while the service is not running, as does `networks`. */
  members(): EnrolledHosts;
  readonly clusterId: string;
  readonly clock: Clock;
  readonly random: Random;
  networks(): Networks;
  sinceUs(name: string): number | undefined;
  callHost(name: string, call: string, args: unknown): Promise<unknown>;
  /** Closes the host's connections. */
  dismiss(name: string): Promise<void>;
  /** The cluster port's address, as hosts reach it. */
  readonly address: { readonly host: string; readonly port: number };
  readonly gateway: Pick<GatewayCalls, 'socketOf' | 'admit'>;
  readonly tunnelRange: string;
  readonly tunnelNic: string;
  readonly localHostCount: number;
}

export function hostCalls(parts: HostCallsParts): Handlers<'host-'> {
  const { members } = parts;
  return {
    'host-add': async (args) => add(parts, args.name),
    'host-list': async (): Promise<ComputeHostSummary[]> =>
      (await members().list()).map(({ name, tunnel }) => {
        const since = parts.sinceUs(name);
        return {
          name,
          tunnel,
          joined: since !== undefined,
          since: since === undefined ? null : new Date(since / 1_000).toISOString(),
        };
      }),
    'host-certified': async () =>
      (await members().list()).flatMap(({ name, fingerprint }) =>
        memberIdOf(fingerprint) === undefined ? name : [],
      ),
    'host-certificate': ({ name, call, json }) => parts.callHost(name, call, JSON.parse(json)),
    'host-remove': async ({ name }) => {
      await refuseMember(members(), name);
      if (!(await members().remove(name)))
        throw new Failure(
          'missing',
          'no-such-host',
          `Compute host ${name} was not found. List hosts with pileus host list`,
        );
      await parts.dismiss(name);
      return {};
    },
  };
}

async function refuseMember(members: EnrolledHosts, name: string): Promise<void> {
  const known = (await members.list()).find((host) => host.name === name);
  if (known === undefined || memberIdOf(known.fingerprint) === undefined) return;
  throw new Failure(
    'conflict',
    'host-exists',
    `Compute host ${name} is a member of the cluster. Manage it with pileus join and pileus node remove`,
  );
}

async function add(parts: HostCallsParts, name: string): Promise<HostAdded> {
  const { folder, gateway, clusterId, random, tunnelRange, tunnelNic } = parts;
  const [members, networks] = [parts.members(), parts.networks()];
  if (parts.localHostCount > 1)
    throw new Failure(
      'conflict',
      'hosts-played',
      'Compute hosts cannot be added while this machine simulates several. Set compute.hosts to 1 and restart',
    );
  if (hostNames(1).includes(name))
    throw new Failure(
      'conflict',
      'host-exists',
      `The host name ${name} belongs to this machine (${os.hostname()}). Choose another name`,
    );
  await refuseMember(members, name);
  const signer = { clock: parts.clock, random };
  const authority = await ensureCa(folder, { ...signer, clusterId });
  const issued = await issueCertificate({ ...signer, authority, name: `compute ${name}` });
  const tag = clusterTag(clusterId);
  await networks.hosts.expectOthers(uplinkOf(tunnelAddress(tunnelRange, 1), tag, tunnelNic));
  const { tunnel } = await members.put(parts.clock.nowUs(), (known) => ({
    name,
    tunnel: known.find((host) => host.name === name)?.tunnel ?? freeTunnel(tunnelRange, known),
    fingerprint: fingerprintOf(issued.certificate),
  }));
  await gateway.admit(name);
  await parts.dismiss(name);
  return {
    config: {
      clusterId,
      name,
      controller: parts.address,
      gateway: gateway.socketOf(name),
      data: './data',
      secrets: './secrets',
      tunnel: { address: tunnel, bridge: `pb-${tag}` },
    },
    secrets: {
      'authority.pem': trustedCas(folder) ?? authority.certificate,
      'host.pem': issued.certificate,
      'host.key': issued.key,
    },
  };
}
