/**
 * The host has an interface in the external network, so every guest behind a router could reach its
 * SSH server, databases and tunnel endpoints. An nftables table admits only replies, ICMP and the
 * TCP ports of `network.guestPorts`.
 */
import { type RunOptions, run, succeeds } from '../commands.ts';

/** `all` switches the filter off. */
export type GuestPorts = readonly number[] | 'all';

export class InputFilter {
  private readonly device: string;
  private readonly ports: GuestPorts;
  private readonly options: RunOptions;
  private readonly table: string;
  /** The table as nft listed it after the last `apply`. */
  private applied: string | undefined;

  constructor(device: string, ports: GuestPorts, options: RunOptions) {
    this.device = device;
    this.ports = ports;
    this.options = options;
    this.table = `table inet pileus_${device.replaceAll('-', '_')}`;
  }

  /** Replaces the rules atomically. */
  async apply(): Promise<void> {
    const { device, ports, table } = this;
    if (ports === 'all') return await this.remove();
    const rules = [
      `iifname != "${device}" accept`,
      'ct state established,related accept',
      'meta l4proto { icmp, ipv6-icmp } accept',
      ...(ports.length === 0 ? [] : [`tcp dport { ${ports.join(', ')} } accept`]),
      'drop',
    ];
    const chain = `chain in { type filter hook input priority -10; policy accept; ${rules.join('; ')}; }`;
    await run('nft', [`add ${table}; delete ${table}; ${table} { ${chain}; }`], this.options);
    const listed = await this.list();
    // A flush between the two commands must not become the reference.
    this.applied = listed?.includes('drop') === true ? listed : '';
  }

  /** Reapplies rules that were changed, as by `nft flush ruleset`. Returns true if so. */
  async restore(): Promise<boolean> {
    if (this.applied === undefined || (await this.list()) === this.applied) return false;
    await this.apply();
    return true;
  }

  async remove(): Promise<void> {
    this.applied = undefined;
    await succeeds('nft', [`delete ${this.table}`], this.options);
  }

  /** Undefined when the table is gone. If nft itself is broken, `apply` reports that. */
  private list(): Promise<string | undefined> {
    return run('nft', [`list ${this.table}`], this.options).catch(() => undefined);
  }
}
