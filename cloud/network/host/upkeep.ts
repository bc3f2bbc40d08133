/** Restores the firewall rules, bridges, settings and ports that other programs remove. */
import { hasDevice } from './commands.ts';
import { attach } from './host-network.ts';
import type { AttachedPort, HostSwitch } from './switch.ts';

/** `check` is called every second. */
const checksBetween = 5;

type Row = readonly (string | readonly ['map', readonly (readonly [string, string])[]])[];

export class SwitchUpkeep {
  private readonly host: HostSwitch;
  private checks = 0;
  private seeded = false;

  constructor(host: HostSwitch) {
    this.host = host;
  }

  /** Returns the number of repairs. A failure stays due, so the next check cannot hide it. */
  async check(): Promise<number> {
    const repaired = this.checks % checksBetween === 0 ? await this.restore() : 0;
    this.checks++;
    return repaired;
  }

  private async restore(): Promise<number> {
    const rules = await this.host.restoreFirewall();
    // Read first: settings and ports that are added during the query must not count as lost.
    const { controllerSettings } = this.host;
    const attached = [...this.host.attached];
    const { namespace } = this.host.options;
    const present = await this.read();
    if (!this.seeded) this.seed(present.ports);
    this.seeded = true;
    const lost = [...controllerSettings].filter(
      ([name, value]) => present.settings[name] !== value,
    );
    const bridges = this.host.bridges.filter((bridge) => !present.bridges.has(bridge));
    if (lost.length + bridges.length > 0) await this.host.setUp();
    let repaired = rules + lost.length + bridges.length;
    for (const [device, port] of attached) {
      // It may have been unplugged since this check began.
      if (present.ports.get(device)?.id === port.id || !this.host.attached.has(device)) continue;
      if (await hasDevice(device, namespace)) {
        await attach(this.host, device, port);
        repaired++;
      } else this.host.attached.delete(device);
    }
    return repaired;
  }

  private seed(ports: ReadonlyMap<string, AttachedPort>): void {
    for (const [device, port] of ports)
      if (!this.host.attached.has(device)) this.host.attached.set(device, port);
  }

  private async read() {
    const text = await this.host.configure(
      ['--format=json', '--columns=name,external_ids', 'list', 'Interface'],
      ['--columns=name', 'list', 'Bridge'],
      ['--columns=external_ids', 'list', 'Open_vSwitch'],
    );
    const [interfaces = [], bridges = [], root = []] = text
      .trim()
      .split('\n')
      .map((line) => (JSON.parse(line) as { data: Row[] }).data);
    const ports = interfaces.flatMap(([name, ids]): [string, AttachedPort][] => {
      const {
        'iface-id': id,
        'attached-mac': macAddress = '',
        'vm-id': deviceId = '',
      } = mapOf(ids);
      return id === undefined ? [] : [[String(name), { id, macAddress, deviceId }]];
    });
    return {
      ports: new Map(ports),
      bridges: new Set(bridges.map(([name]) => String(name))),
      settings: mapOf(root[0]?.[0]),
    };
  }
}

const mapOf = (value: Row[number] | undefined): Readonly<Record<string, string>> =>
  typeof value === 'object' ? Object.fromEntries(value[1]) : {};
