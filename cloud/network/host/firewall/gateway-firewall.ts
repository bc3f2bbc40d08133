/**
 * Maintains the nftables table of the host's interface in the external network, and with
 * `network.outsideAccess` the forwarding from that interface.
 *
 * Invariant: forwarding is enabled after the rules that confine it, and disabled before they go.
 */
import * as fs from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { type RunOptions, run, succeeds } from '../commands.ts';
import { allowRouted, revokeRouted } from './forwarding.ts';
import {
  type Destinations,
  dnsRefusalChain,
  type GuestPorts,
  inputChain,
  localNetworksChain,
  outsideChains,
} from './gateway-rules.ts';
import { type ForwardingPlan, planForwarding } from './interface-forwarding.ts';

export interface GatewayOptions {
  readonly device: string;
  readonly namespace: string | undefined;
  readonly folder: string;
  readonly ports: GuestPorts;
  readonly outsideAccess: boolean;
  /** The local CIDR ranges that guests may reach. */
  readonly ranges?: readonly string[] | undefined;
  readonly resolvers?: (() => readonly string[]) | undefined;
  /** The cluster's shared address. A host name is ignored. */
  readonly shared?: (() => readonly string[]) | undefined;
  /** The addresses of the cluster's other members. */
  members(): Promise<readonly string[]>;
}

/** These lead to the host's containers and to its other clouds, and not outside. */
const inward = /^(lo$|px-|docker|podman|cni|br-[0-9a-f]{12}$)/;

export class GatewayFirewall {
  private readonly options: GatewayOptions;
  private readonly where: RunOptions;
  private readonly table: string;
  /** Exists while the host has changes for outside access that must be undone. */
  private readonly file: string;
  /** The chains that were written last, and the table as nft then listed it. */
  private applied: { readonly chains: string; readonly listed: string | undefined } | undefined;

  constructor(options: GatewayOptions) {
    this.options = options;
    this.where = { namespace: options.namespace };
    this.file = join(options.folder, 'forwarding');
    this.table = `table inet pileus_${options.device.replaceAll('-', '_')}`;
  }

  /** The interface must exist. */
  async apply(): Promise<void> {
    const { ports, outsideAccess } = this.options;
    if (ports === 'all' && !outsideAccess) return await this.remove();
    if (!outsideAccess) await this.closeOutside();
    await this.ensure();
  }

  /** Follows the host's interfaces. True if it restored rules, as after `nft flush ruleset`. */
  async restore(): Promise<boolean> {
    return this.applied !== undefined && (await this.ensure());
  }

  async remove(): Promise<void> {
    this.applied = undefined;
    await this.closeOutside();
    await succeeds('nft', [`delete ${this.table}`], this.where);
  }

  private async ensure(): Promise<boolean> {
    const { device, ports, outsideAccess } = this.options;
    const hasDrifted = (await this.list()) !== this.applied?.listed;
    if (hasDrifted && this.applied !== undefined) this.applied = { chains: '', listed: '' };
    const guards =
      inputChain(device, ports) + localNetworksChain(device, ports, await this.destinations());
    if (outsideAccess) {
      const uplinks = await this.uplinks();
      const { enabled, apply } = await this.forwarding([device, ...uplinks]);
      await this.write(guards + outsideChains(device, { uplinks, enabled }));
      await apply();
      await allowRouted(device, this.where);
    } else {
      const { others } = await this.forwarding([]);
      await this.write(guards, others.includes(device) ? '' : dnsRefusalChain(device));
    }
    return hasDrifted;
  }

  /** Replaces the rules atomically. `optional` is left out where the kernel lacks its modules. */
  private async write(required: string, optional = ''): Promise<void> {
    const { table, where } = this;
    const chains = required + optional;
    if (chains === this.applied?.chains) return;
    const replace = (by: string) => [`add ${table}; delete ${table}; ${table} { ${by} }`];
    if (optional === '' || !(await succeeds('nft', replace(chains), where)))
      await run('nft', replace(required), where);
    const listed = await this.list();
    // A flush between the two commands must not become the reference.
    this.applied = { chains, listed: listed?.includes('drop') === true ? listed : '' };
  }

  private async closeOutside(): Promise<void> {
    if (!fs.existsSync(this.file)) return;
    await (await this.forwarding([])).apply();
    await revokeRouted(this.options.device, this.where);
    fs.rmSync(this.file);
  }

  private forwarding(wanted: readonly string[]): Promise<ForwardingPlan> {
    return planForwarding(wanted, { ...this.where, file: this.file });
  }

  private async destinations(): Promise<Destinations> {
    const { ranges = [], resolvers, members, shared } = this.options;
    const listed = await run('ip', ['-oneline', 'address', 'show', 'scope', 'global'], this.where);
    // The gateway's own subnet holds the floating addresses, and comes after its first rules.
    const others = listed.replaceAll(new RegExp(`^\\d+: ${this.options.device} .*`, 'gm'), '');
    const isPlain = (address: string) => isIP(address) !== 0 && !address.includes('%');
    return {
      members: (await members()).filter(isPlain),
      shared: (shared?.() ?? []).filter(isPlain),
      resolvers: (resolvers?.() ?? []).filter(isPlain),
      attached: others.match(/(?<= (?:inet6?|peer) )[\da-f.:]+\/\d+/g) ?? [],
      opened: ranges,
    };
  }

  /** The interfaces that have an IPv4 address and lead outside. */
  private async uplinks(): Promise<string[]> {
    const addresses = await run('ip', ['-4', '-oneline', 'address', 'show'], this.where);
    const names = new Set(addresses.match(/(?<=^\d+: )[\w.-]+(?= )/gm));
    return [...names].filter((name) => !inward.test(name));
  }

  /** Undefined when the table is gone. nft has no exit code for that, so its tables are listed. */
  private async list(): Promise<string | undefined> {
    try {
      return await run('nft', [`list ${this.table}`], this.where);
    } catch (error) {
      const tables = await run('nft', ['list tables'], this.where);
      if (tables.split('\n').includes(this.table)) throw error;
      return undefined;
    }
  }
}
