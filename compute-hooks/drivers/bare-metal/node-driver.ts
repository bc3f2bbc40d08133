/** One bare-metal node as a hypervisor with capacity for one server. */
import { Failure, pollUntil } from '#common';
import type { ComputeCore } from '../../core.ts';
import { existingPorts } from '../../guests/existing-ports.ts';
import { disksOf, findServer } from '../../rows.ts';
import { getServer } from '../../workflows/parts.ts';
import type {
  GuestPower,
  GuestSpec,
  GuestState,
  Hypervisor,
  HypervisorDetails,
} from '../driver.ts';
import { PartialDriver } from '../partial-driver.ts';

export interface NodeSummary {
  readonly id: string;
  readonly resourceClass: string | undefined;
  readonly traits: readonly string[];
  /** Cleaned, and ready for a new server. */
  readonly isFree: boolean;
  readonly serverId: string | undefined;
  readonly isOn: boolean;
}

/** The bare-metal service. All calls are idempotent. */
export interface BareMetalNodes {
  list(nodeId?: string): Promise<readonly NodeSummary[]>;
  /** Writes the image unless that was done for this root disk. Returns whether it is done. */
  deploy(request: {
    readonly nodeId: string;
    readonly serverId: string;
    readonly name: string;
    readonly rootDisk: string;
    readonly imageId: string;
    readonly portIds: readonly string[];
  }): Promise<boolean>;
  setPower(change: {
    nodeId: string;
    target: 'power on' | 'power off' | 'rebooting';
    graceMs: number;
  }): Promise<void>;
  /** Disconnects the server's ports, and begins to clean the node. */
  release(nodeId: string, serverId: string): Promise<void>;
  watch(listener: (nodeId: string) => void): void;
}

export interface NodeDriverParts {
  readonly core: ComputeCore;
  readonly nodes: BareMetalNodes;
  readonly nodeId: string;
  report(): Promise<void>;
}

export const bareMetalType = 'ironic';
const pollMs = 2_000;

export class NodeDriver extends PartialDriver implements Hypervisor {
  private readonly parts: NodeDriverParts;

  constructor(parts: NodeDriverParts) {
    super();
    this.parts = parts;
  }

  async facts(): Promise<HypervisorDetails> {
    const [node] = await this.parts.nodes.list(this.parts.nodeId);
    const name = `CUSTOM_${(node?.resourceClass ?? '').toUpperCase().replaceAll(/[^A-Z0-9]+/g, '_')}`;
    return {
      type: bareMetalType,
      version: 1,
      vcpus: 0,
      memoryMib: 0,
      cpu: { arch: 'x86_64', vendor: '', model: '', accelerator: 'none' },
      resources: { [name]: node?.isFree || node?.serverId !== undefined ? 1 : 0 },
      traits: node?.traits ?? [],
      // A node boots by its own firmware, whatever the image asks for.
      drivers: [{ name: 'baremetal', types: [bareMetalType], can: ['uefi'] }],
    };
  }

  async list(): Promise<GuestState[]> {
    const [node] = await this.parts.nodes.list(this.parts.nodeId);
    return node?.serverId === undefined
      ? []
      : [{ id: node.serverId, power: node.isOn ? 'running' : 'off' }];
  }

  async power(id: string): Promise<GuestPower> {
    return (await this.list()).find((guest) => guest.id === id)?.power ?? 'off';
  }

  async deploy(serverId: string): Promise<boolean> {
    const { core, nodes, nodeId } = this.parts;
    const server = await getServer(core, serverId);
    const [root, ...others] = await disksOf(core.db, serverId);
    const imageId = root?.image_id ?? server.image_id;
    if (root === undefined || !imageId || others.length > 0)
      throw new Failure(
        'invalid',
        'unsupported',
        'A bare-metal server has only a root disk, made from an image. Use a flavor without swap and ephemeral disks',
      );
    const portIds = (await existingPorts(core, server)).map(({ port_id }) => port_id);
    return nodes.deploy({
      nodeId,
      serverId,
      imageId,
      portIds,
      name: server.name,
      rootDisk: root.volume_id,
    });
  }

  async start({ id }: GuestSpec, signal: AbortSignal): Promise<void> {
    const { clock } = this.parts.core;
    await pollUntil({ clock, everyMs: pollMs, limitMs: Infinity, signal }, () => this.deploy(id));
    await this.setPower(id, 'power on', 0);
  }

  stop(id: string, { graceMs }: { readonly graceMs: number }): Promise<void> {
    return this.setPower(id, 'power off', graceMs);
  }

  askReboot(id: string): Promise<void> {
    return this.setPower(id, 'rebooting', this.parts.core.settings.stopGraceMs);
  }

  async remove(id: string): Promise<void> {
    const { core, nodes, nodeId } = this.parts;
    const server = await findServer(core.db, id);
    // A rebuild keeps the node and its other disks.
    if (server?.operation_kind === 'server.rebuild') return this.setPower(id, 'power off', 0);
    await nodes.release(nodeId, id);
    // Invariant: the inventory is withdrawn before the server's allocation is released.
    await this.parts.report();
  }

  /** Each change of the node reconciles its host instead. */
  watch(): () => void {
    return () => undefined;
  }

  async close(): Promise<void> {}

  private async setPower(
    id: string,
    target: 'power on' | 'power off' | 'rebooting',
    graceMs: number,
  ): Promise<void> {
    const { nodes, nodeId } = this.parts;
    if ((await this.list()).some((guest) => guest.id === id))
      await nodes.setPower({ nodeId, target, graceMs });
  }
}
