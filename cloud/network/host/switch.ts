/** One host's Open vSwitch and ovn-controller, with private daemons, database and devices. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, Failure } from '#common';
import { sharesNamespace } from '#common/system/processes';
import { addNic, deleteBridgeVeths, ensureBridgeVeth } from './bridge-veths.ts';
import { ensureAll } from './central.ts';
import { addVethArgs, ensureNamespace, hasDevice, run, succeeds } from './commands.ts';
import { OvsDaemon } from './daemon.ts';
import { prepareDatabase } from './databases.ts';
import { chooseDatapath, type Datapath, datapath } from './datapath.ts';
import { allowBridged } from './firewall/forwarding.ts';
import { GatewayFirewall } from './firewall/gateway-firewall.ts';
import type { GuestPorts } from './firewall/gateway-rules.ts';
import type { MeshEndpoints } from './members/mesh.ts';
import { type DeviceNames, deviceNames } from './names.ts';
import { ensurePhysical, type PhysicalNetwork, physicalBridges, physicalMacs } from './physical.ts';
import { removePortBridges } from './ports/port-bridges.ts';

export interface MemberMeshOptions {
  readonly publicBridge: string;
  endpoints(): Promise<MeshEndpoints>;
}

export interface SwitchOptions {
  readonly folder: string;
  /** The name by which ports are bound to this host. */
  readonly hostname: string;
  /** Distinguishes this host's devices from those of other clouds and hosts. */
  readonly tag: string;
  /** The socket of OVN's southbound database. */
  readonly central: string;
  readonly clock: Clock;
  readonly namespace?: string | undefined;
  /**
   * The namespace is created and deleted with this switch, and a veth pair connects the machine to
   * the external network. Both datapaths have a device with a fixed name, so a namespace can hold
   * only one switch.
   */
  readonly ownNamespace?: boolean;
  /** The tunnel address and its device; absent if there are no other hosts. */
  readonly uplink?: Uplink;
  /** The machine's current address in the external network `public`: `172.24.4.1/24`. */
  readonly external?: (() => string | undefined) | undefined;
  /** The physical networks of this host, besides the external one. */
  readonly physical?: readonly PhysicalNetwork[];
  /** The machine's TCP ports that guests may reach at that address. */
  readonly guestPorts?: GuestPorts;
  /** The local ranges that guests may reach through the machine. */
  readonly guestRanges?: readonly string[];
  /** Guests may query these wherever they are. */
  readonly resolvers?: () => readonly string[];
  /** The cluster's shared address, at which guests may reach `guestPorts` too. */
  readonly sharedAddresses?: () => readonly string[];
  /** Whether the machine masquerades what guests send beyond that address. */
  readonly outsideAccess?: boolean;
  /** Use the userspace datapath even if the kernel has its own. */
  readonly userspace?: boolean;
  /** Set on the members of a cluster. */
  readonly member?: MemberMeshOptions;
}

export interface Uplink {
  readonly device: string;
  readonly address: string;
  readonly prefixLength: number;
  /** A Linux bridge to other hosts, created if it is missing. `device` is a veth into it. */
  readonly bridge?: string;
  /** The NIC that is added to that bridge. */
  readonly nic?: string;
}

export interface AttachedPort {
  readonly id: string;
  readonly macAddress: string;
  readonly deviceId: string;
}

export class HostSwitch {
  readonly options: SwitchOptions;
  uplink: Uplink | undefined;
  readonly names: DeviceNames;
  readonly daemons: readonly OvsDaemon[];
  /** The ports of the integration bridge, by device. */
  readonly attached = new Map<string, AttachedPort>();
  /** The bridges of GRE and VXLAN networks, by physical network. */
  private overlays: ReadonlyMap<string, string> = new Map();
  /** The settings that were last written for ovn-controller. */
  controllerSettings: ReadonlyMap<string, string> = new Map();
  /** Identifies the switch processes that were last set up; undefined before the first setup. */
  private setUpIn: string | undefined;
  private setUps = 0;
  private chosenDatapath: Datapath | undefined;
  private readonly filter: GatewayFirewall;
  configuredAddress: string | undefined;

  constructor(options: SwitchOptions) {
    this.options = options;
    this.uplink = options.uplink;
    this.names = deviceNames(options.tag);
    this.filter = new GatewayFirewall({
      ...this.externalInterface,
      folder: options.folder,
      ports: options.guestPorts ?? [],
      ranges: options.guestRanges,
      resolvers: options.resolvers,
      shared: options.sharedAddresses,
      outsideAccess: options.outsideAccess === true,
      members: async () => (await options.member?.endpoints())?.remote ?? [],
    });
    const { folder, clock, namespace } = options;
    const control = (name: string) => `--unixctl=${join(folder, `${name}.ctl`)}`;
    const database = `unix:${this.socket}`;
    const daemon = (name: string, program: string, args: readonly string[], monitored = false) =>
      new OvsDaemon({ name, program, folder, namespace, args, monitored }, clock);
    this.daemons = [
      daemon('switchdb', 'ovsdb-server', [
        `--remote=punix:${this.socket}`,
        control('switchdb'),
        join(folder, 'conf.db'),
      ]),
      daemon('vswitchd', 'ovs-vswitchd', [database, control('vswitchd')], true),
      // ovn-controller has no option for its control socket, and uses OVN_RUNDIR.
      daemon('controller', 'ovn-controller', [database]),
    ];
  }

  /** Chosen by the first `ensure`. */
  get datapath(): Datapath {
    if (this.chosenDatapath !== undefined) return this.chosenDatapath;
    const message = `Open vSwitch on host ${this.options.hostname} has not started yet: try again shortly`;
    throw new Failure('unreachable', 'switch-not-started', message);
  }

  /** Whether the daemons run that `configure` waits for. */
  get isSwitching(): boolean {
    return this.daemons.slice(0, 2).every(({ pid }) => pid !== undefined);
  }

  get socket(): string {
    return join(this.options.folder, 'db.sock');
  }

  /** Several `ovs-vsctl` commands as one transaction. */
  async configure(...commands: readonly (readonly string[])[]): Promise<string> {
    const args = commands.flatMap((command, at) => (at === 0 ? [...command] : ['--', ...command]));
    return await run('ovs-vsctl', [`--db=unix:${this.socket}`, '--timeout=15', ...args]);
  }

  addBridgeCommand(name: string): string[] {
    const datapathType = `datapath_type=${this.datapath}`;
    return ['--may-exist', 'add-br', name, '--', 'set', 'Bridge', name, datapathType];
  }

  tool(program: string, ...args: readonly string[]): Promise<string> {
    return run(program, args, { namespace: this.options.namespace });
  }

  async ensure(): Promise<string[]> {
    const { folder } = this.options;
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    await this.makeNamespace();
    if (this.chosenDatapath === undefined) {
      const former = await this.moveIntoNamespace();
      this.chosenDatapath = former ?? (await chooseDatapath(this.names.integration, this.options));
    }
    const [switchDatabase, vswitchd, controller] = this.daemons;
    if (switchDatabase?.pid === undefined)
      await prepareDatabase({
        file: join(folder, 'conf.db'),
        schema: '/usr/share/openvswitch/vswitch.ovsschema',
      });
    const started = await ensureAll([switchDatabase, vswitchd].filter((one) => one !== undefined));
    if (started.length > 0) this.setUpIn ??= '';
    const running = String([switchDatabase?.pid, vswitchd?.pid]);
    if (controller?.pid === undefined) await this.setUp();
    // An adopted switch may have been started with other settings.
    else if (this.setUpIn === undefined) {
      await this.disableZeroSnat();
      await ensurePhysical(this);
      await this.addUplink();
    } else if (this.setUpIn !== running || this.configuredAddress !== this.externalAddress)
      await this.setUp();
    this.setUpIn = running;
    started.push(...(await ensureAll(controller === undefined ? [] : [controller])));
    return started;
  }

  /**
   * Only restarts daemons. Any command that waits for the switch would block until its timeout if
   * the database exits, and would hold up supervision meanwhile.
   */
  async revive(): Promise<string[]> {
    return this.setUpIn === undefined ? [] : await ensureAll(this.daemons);
  }

  /** Creates the bridges and configures ovn-controller. Idempotent. */
  async setUp(): Promise<void> {
    // Read once and first, so that the next check notices a concurrent change.
    const { names, externalAddress } = this;
    this.controllerSettings = new Map();
    // A separate command, because only later commands can wait for the switch.
    await this.configure(['--no-wait', 'init']);
    await this.configure(
      [...this.addBridgeCommand(names.integration), 'fail-mode=secure'],
      this.addBridgeCommand(names.external),
      ['set', 'Open_vSwitch', '.', 'other_config:n-handler-threads=1'],
      ['set', 'Open_vSwitch', '.', 'other_config:n-revalidator-threads=1'],
    );
    await this.disableZeroSnat();
    await ensurePhysical(this);
    await this.writeSettings();
    await this.addUplink();
    await this.setExternalAddress(externalAddress);
    this.setUps++;
  }

  /**
   * Where the switch reports support for it, OVN commits allowed connections with a NAT to their
   * own address. Up to Open vSwitch 3.2 the userspace switch aborts on such connections
   * (DESIGN.md), so that capability is hidden. The switch publishes it only when its settings
   * change, so the marker differs for each process.
   */
  private async disableZeroSnat(): Promise<void> {
    if (this.datapath !== 'netdev') return;
    const { folder } = this.options;
    const feature = ['dpif/set-dp-features', this.names.integration, 'ct_zero_snat', 'false'];
    await run('ovs-appctl', ['-t', join(folder, 'vswitchd.ctl'), ...feature]);
    const marker = `external_ids:plain-tracker=${this.daemons[1]?.pid}`;
    await this.configure(['set', 'Bridge', this.names.integration, marker]);
  }

  /** Changes whenever flows and overlays may have been lost. */
  get life(): string {
    return `${this.setUps} ${this.daemons.at(-1)?.pid}`;
  }

  /** Maps the bridges of GRE and VXLAN networks, which OVN treats as physical networks. */
  async map(overlays: ReadonlyMap<string, string>): Promise<void> {
    this.overlays = overlays;
    await this.writeSettings();
  }

  get bridges(): readonly string[] {
    const { integration, external } = this.names;
    return [integration, external, ...physicalBridges(this).map(([, bridge]) => bridge)];
  }

  private get settings(): ReadonlyMap<string, string> {
    const { tag, hostname, central } = this.options;
    const bridges = [
      // Only a host with an address in `public` is a gateway to it.
      ...(this.externalAddress === undefined ? [] : [['public', this.names.external] as const]),
      ...physicalBridges(this),
      ...this.overlays,
    ];
    const macs = physicalMacs(this);
    return new Map([
      ['system-id', tag],
      ['hostname', hostname],
      ['ovn-remote', `unix:${central}`],
      ['ovn-encap-type', 'geneve'],
      ['ovn-encap-ip', this.uplink?.address ?? '127.0.0.1'],
      // The mesh between members fragments the packets of networks with a larger MTU.
      ['ovn-encap-df_default', 'false'],
      ['ovn-bridge', this.names.integration],
      ['ovn-bridge-datapath-type', this.datapath],
      ['ovn-monitor-all', 'true'],
      ['ovn-bridge-mappings', bridges.map((pair) => pair.join(':')).join(',')],
      ...(macs === '' ? [] : [['ovn-chassis-mac-mappings', macs] as const]),
    ]);
  }

  private async writeSettings(): Promise<void> {
    const { settings } = this;
    if (String([...settings]) === String([...this.controllerSettings])) return;
    const pairs = [...settings].map(([name, value]) => `external_ids:${name}="${value}"`);
    await this.configure(['set', 'Open_vSwitch', '.', ...pairs]);
    this.controllerSettings = settings;
  }

  /** The userspace datapath needs the tunnel address on a bridge that contains the device. */
  private async addUplink(): Promise<void> {
    const { uplink } = this;
    if (uplink === undefined) return;
    if (uplink.bridge !== undefined) {
      await ensureBridgeVeth({ ...this.wire(uplink.bridge), device: uplink.device });
      await this.keepNic();
    }
    const bridge = this.names.uplink;
    if (this.datapath === 'system') {
      // Left in the database if the switch ran in userspace before.
      await this.configure(['--if-exists', 'del-br', bridge]);
      return await this.addressOn(uplink, uplink.device);
    }
    const addPort = ['--may-exist', 'add-port', bridge, uplink.device];
    await this.configure(this.addBridgeCommand(bridge), addPort);
    await this.addressOn(uplink, bridge);
    // The kernel would answer ARP for the bridge's address here too, with the wrong MAC.
    await this.tool('ip', 'link', 'set', uplink.device, 'arp', 'off', 'up');
  }

  /** Reconfiguring a NIC removes it from its bridge. */
  async keepNic(): Promise<void> {
    const { bridge, nic } = this.uplink ?? {};
    if (bridge !== undefined && nic !== undefined) await addNic(bridge, nic);
  }

  private async addressOn({ address, prefixLength }: Uplink, device: string): Promise<void> {
    await this.tool('ip', 'address', 'replace', `${address}/${prefixLength}`, 'dev', device);
    await this.tool('ip', 'link', 'set', device, 'arp', 'on', 'up');
  }

  private wire(bridge: string) {
    const { tag, namespace } = this.options;
    return { bridge, outer: `pl-${tag.slice(0, 9)}`, namespace };
  }

  async join(uplink: Uplink): Promise<void> {
    if (this.uplink !== undefined) return;
    this.uplink = uplink;
    if (this.daemons[0]?.pid !== undefined) await this.setUp();
  }

  private async makeNamespace(): Promise<void> {
    const { namespace, ownNamespace } = this.options;
    if (ownNamespace !== true || namespace === undefined) return;
    if (await ensureNamespace(namespace, this.daemons[1]?.pid))
      await this.tool('ip', 'link', 'set', 'lo', 'up');
  }

  /**
   * Earlier releases ran the kernel datapath in the machine's namespace. Stops such a switch and
   * moves its devices here; an open tap survives that. Returns the datapath that suits all of its
   * guests.
   */
  private async moveIntoNamespace(): Promise<Datapath | undefined> {
    const { namespace, ownNamespace } = this.options;
    const [database, vswitchd] = this.daemons.map(({ pid }) => pid);
    if (ownNamespace !== true || namespace === undefined || !database || !vswitchd)
      return undefined;
    if (sharesNamespace(vswitchd, 'net') !== true) return undefined;
    const devices = await this.configure([
      '--bare',
      '--columns=name',
      'find',
      'Interface',
      'type=""',
    ]);
    await this.stopDaemons();
    for (const device of devices.match(/\S+/g) ?? [])
      if (await hasDevice(device))
        await run('ip', ['link', 'set', device, 'netns', namespace, 'up']);
    return datapath();
  }

  /** Restores the firewall rules that another program has removed; returns their number. */
  async restoreFirewall(): Promise<number> {
    const attachments = [this.uplink, ...(this.options.physical ?? [])];
    const bridges = attachments.flatMap((attachment) => attachment?.bridge ?? []);
    return Number(await this.filter.restore()) + (await allowBridged(bridges));
  }

  /** Connects the external bridge in this host's namespace to the machine. */
  private async addWire(address: string): Promise<void> {
    const { external: outer } = this.names;
    const { namespace = '' } = this.options;
    const inner = outer.replace('px-', 'pw-');
    if (!(await hasDevice(outer))) await run('ip', addVethArgs(outer, inner, namespace));
    await this.filter.apply();
    if (this.datapath === 'netdev') await succeeds('ethtool', ['-K', outer, 'tx', 'off']);
    await run('ip', ['address', 'replace', address, 'dev', outer]);
    await run('ip', ['link', 'set', outer, 'up']);
    await this.tool('ip', 'link', 'set', inner, 'up');
    // On a member it belongs to the bridge of the anycast gateway.
    if (this.options.member === undefined)
      await this.configure(['--may-exist', 'add-port', outer, inner]);
  }

  private get externalAddress(): string | undefined {
    return this.options.external?.();
  }

  private get externalInterface() {
    const { namespace, ownNamespace } = this.options;
    const device = this.names.external;
    return { device, namespace: ownNamespace === true ? undefined : namespace };
  }

  /** Removes an earlier subnet's address too, since that range may be in use elsewhere. */
  private async setExternalAddress(address: string | undefined): Promise<void> {
    await this.addExternalInterface(address);
    await this.dropAddressesBut(address);
    this.configuredAddress = address;
  }

  private async dropAddressesBut(kept: string | undefined): Promise<void> {
    const { device, namespace } = this.externalInterface;
    // A host that never had an external address has no such device.
    if (!(await hasDevice(device, namespace))) return;
    const show = ['-br', '-4', 'address', 'show', 'dev', device];
    const [, , ...addresses] = (await run('ip', show, { namespace })).trim().split(/\s+/);
    for (const address of addresses)
      if (address !== kept)
        await run('ip', ['address', 'delete', address, 'dev', device], { namespace });
  }

  /** The interface is the bridge's own device or a veth. */
  private async addExternalInterface(address: string | undefined): Promise<void> {
    const bridge = this.names.external;
    const { ownNamespace } = this.options;
    if (ownNamespace === true && address !== undefined) return await this.addWire(address);
    if (address !== undefined) await this.filter.apply();
    await this.tool('ip', 'link', 'set', bridge, 'up');
    if (address === undefined) return;
    await this.tool('ip', 'address', 'replace', address, 'dev', bridge);
    if (this.datapath === 'netdev')
      await succeeds('ethtool', ['-K', bridge, 'tx', 'off'], { namespace: this.options.namespace });
  }

  /** Whether a hypervisor has a tap open; false if the switch is not running. */
  async hasGuests(): Promise<boolean> {
    if (this.daemons[0]?.pid === undefined) return false;
    const interfaces = await this.configure([
      ...['--format=csv', '--no-headings', '--columns=name,link_state'],
      ...['list', 'Interface'],
    ]);
    return interfaces.split('\n').some((line) => /^"?tap[^,]*,"?up/.test(line));
  }

  private async stopDaemons(): Promise<void> {
    const [switchDatabase, vswitchd, controller] = this.daemons;
    await controller?.stop();
    const control = join(this.options.folder, 'vswitchd.ctl');
    // Leaves no device behind.
    await vswitchd?.stop(() => succeeds('ovs-appctl', ['-t', control, 'exit', '--cleanup']));
    await switchDatabase?.stop();
  }

  async stop(): Promise<void> {
    const { tag, namespace, ownNamespace } = this.options;
    await this.stopDaemons();
    await this.filter.remove();
    // The kernel deletes a namespace's veth pairs only some time after the namespace.
    await deleteBridgeVeths(tag);
    await removePortBridges(tag);
    if (ownNamespace !== true || namespace === undefined) return;
    await succeeds('ip', ['link', 'delete', this.names.external]);
    await succeeds('ip', ['netns', 'delete', namespace]);
  }
}
