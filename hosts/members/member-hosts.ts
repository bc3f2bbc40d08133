/** The compute hosts of members. The registry has a member ID in place of their certificate. */
import { hostname } from 'node:os';
import { Failure, type ProcessContext } from '#common';
import type { HostLeases, EnrolledHosts as Registry } from '#compute-hooks';
import type { NetworkSettings } from '#core/schemas/network/settings';
import type { Member } from '#membership/members/member';
import type { ControllerMember } from '#membership/members/member-interfaces';
import { portOf } from '#membership/ports';
import type { Greeting } from '../greeting.ts';
import {
  clusterTag,
  freeTunnel,
  hostTag,
  memberFingerprint,
  memberIdOf,
  tunnelAddress,
} from '../registry.ts';

type HostsContext = ProcessContext<{ readonly network: NetworkSettings }>;

export interface HostingMember extends ControllerMember {
  /** The leases of the members' compute hosts, and the IDs of the members that respond. */
  readonly hosts?: { readonly leases: HostLeases; reachable(): Promise<readonly string[]> };
}

export interface MemberHost {
  readonly id: string;
  readonly name: string;
  readonly tag: string;
  readonly tunnel: string;
  /** Undefined after its removal from the cluster. */
  readonly member: Member | undefined;
}

export class MemberHosts {
  readonly controller: HostingMember;
  private readonly registry: Registry;
  private readonly context: HostsContext;

  constructor(controller: HostingMember, registry: Registry, context: HostsContext) {
    this.controller = controller;
    this.registry = registry;
    this.context = context;
  }

  private get firstTunnel(): string {
    return tunnelAddress(this.context.settings.network.tunnelRange, 1);
  }

  async list(): Promise<MemberHost[]> {
    const { clusterId } = this.context;
    const hosts = await this.registry.list();
    const members = await this.controller.members();
    return hosts.flatMap(({ name, tunnel, fingerprint }) => {
      const id = memberIdOf(fingerprint);
      if (id === undefined) return [];
      const tag = tunnel === this.firstTunnel ? clusterTag(clusterId) : hostTag(clusterId, name);
      return { id, name, tag, tunnel, member: members.find((member) => member.id === id) };
    });
  }

  /** Registers the member's host unless it is known. */
  async ensure(id: string): Promise<MemberHost> {
    const known = (await this.list()).find((host) => host.id === id);
    if (known !== undefined) return known;
    const members = await this.controller.members();
    const member = members.find((one) => one.id === id);
    if (member === undefined)
      throw new Failure('missing', 'no-such-host', 'The machine is not a member. Join it first');
    const fingerprint = memberFingerprint(id);
    await this.registry.put(this.context.clock.nowUs(), (hosts) => {
      const own = hosts.find((host) => host.fingerprint === fingerprint);
      if (own !== undefined) return own;
      // The first machine keeps the name, NICs and address that its servers already use.
      if (hosts.every((host) => memberIdOf(host.fingerprint) === undefined))
        return { fingerprint, name: hostname(), tunnel: this.firstTunnel };
      const namesake = hosts.find(({ name }) => name === member.name);
      const former = memberIdOf(namesake?.fingerprint ?? '');
      if (namesake && former && members.every((one) => one.id !== former))
        return { ...namesake, fingerprint };
      const name = namesake ? `${member.name}-${id.slice(0, 4)}` : member.name;
      const tunnel = freeTunnel(this.context.settings.network.tunnelRange, hosts);
      return { fingerprint, name, tunnel };
    });
    return await this.ensure(id);
  }

  async greeting(): Promise<Greeting> {
    const members = await this.controller.members();
    return {
      term: this.controller.term,
      members: members.map(({ host, portBase }) => ({ host, port: portOf(portBase, 'hosts') })),
    };
  }
}
