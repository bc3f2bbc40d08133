/**
 * The replicator of a storage node. It scrubs and heals the node's devices and runs the
 * controller's tasks; it never coordinates.
 */
import { Failure, type MemoryBudget } from '#common';
import { createReplicator, type RepairService, type Replicator } from '#replicator';
import type { CallHandler, DeviceService } from '#wire';
import type { ClusterMap } from '../cluster-map.ts';
import type { MembershipContext } from '../context.ts';
import { openCursors } from '../folder/cursor-files.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { Membership, type MembershipParts } from '../membership.ts';
import { repairCalls } from './repair-calls.ts';

export interface NodeRepairParts {
  readonly folder: DataFolder;
  /** The set grows when a map adds devices. */
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly connect: MembershipParts['connect'];
  readonly context: MembershipContext & { readonly memoryBudget: MemoryBudget };
}

interface Running {
  readonly membership: Membership;
  readonly replicator: Replicator;
}

const healEveryMs = 10_000;

export class NodeRepair {
  readonly calls: Record<string, CallHandler> = repairCalls(() => this.service());
  private readonly parts: NodeRepairParts;
  private readonly opened = new AsyncDisposableStack();
  private running: Promise<Running> | undefined;

  constructor(parts: NodeRepairParts) {
    this.parts = parts;
  }

  /** The replicator opens with the first map. */
  async follow(map: ClusterMap | undefined): Promise<void> {
    if (map === undefined) return;
    this.running ??= this.open(map);
    const { membership } = await this.running;
    for (const [id, device] of this.parts.devices) membership.addLocal(id, device);
    await membership.adopt(map);
  }

  async close(): Promise<void> {
    await this.running;
    await this.opened.disposeAsync();
  }

  private async service(): Promise<RepairService> {
    if (this.running !== undefined) return (await this.running).replicator.service;
    const message = 'The storage node has no cluster map yet. The controller retries';
    throw new Failure('busy', 'services-starting', message);
  }

  private async open(map: ClusterMap): Promise<Running> {
    const { folder, devices, connect, context } = this.parts;
    const { name, log, observers, metrics, settings, clock } = context;
    const membership = new Membership({
      map,
      connect,
      log,
      member: name,
      local: new Map(devices),
      clock,
      // The node has already stored the map.
      saveMap: () => undefined,
    });
    this.opened.defer(() => membership.close());
    const replicator = createReplicator({
      log,
      observers,
      memoryBudget: context.memoryBudget,
      metrics,
      ring: membership.view,
      devices: membership.devices,
      epoch: map.epoch,
      clock,
      settings: settings.replicator,
      // A folder named `replicator` marks the data folder of a cloud or an API node.
      cursors: await openCursors(folder, 'scrub', observers),
      isStorageNode: true,
      isPaused: () => true,
      healEveryMs: () => healEveryMs,
    });
    this.opened.defer(() => replicator.close());
    membership.followedBy([replicator]);
    return { membership, replicator };
  }
}
