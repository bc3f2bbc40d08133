/** A simulated operator who changes the ring during faults, and undoes some changes halfway. */

import { noObservers, type Random, silentLogger, type VirtualClock } from '#common';
import type { RingChangeRequest } from '#membership/call-types';
import type { ClusterMap } from '#membership/cluster-map';
import type { ChangeFile, RingChangeStore } from '#membership/folder/change-file';
import type { MapPublisher } from '#membership/membership';
import { RingChange } from '#membership/ring/ring-change';
import { targetOf } from '#membership/ring/ring-plan';
import { withoutAsking } from '#membership/status/survival';
import { type Growth, Ring, type RingDevice, type RingView } from '#ring';
import type { ApiNode } from './api-node.ts';
import type { Machine } from './machine.ts';
import { MoveCheck, type MoveCheckParts } from './move-check.ts';

export interface RingChangesParts extends MoveCheckParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly controller: ApiNode;
  readonly others: readonly ApiNode[];
  /** The minimum number of devices with a weight. */
  readonly devicesMin: number;
  /** Without it, the changes are those of a cluster in which release 0.6 still runs. */
  readonly growth?: Growth | undefined;
  /** Takes the place of the usual mix of changes. */
  readonly nextChange?: ((ring: Ring, random: Random) => RingChangeRequest) | undefined;
  /** Whether the machine may lose data. A removed device may be off, and is wiped. */
  readonly mayForget: (machine: Machine) => boolean;
  readonly note: (what: string) => void;
}

const pollEveryMs = 5000;
const partitionsMax = 6;
const replicasMax = 4;

export class RingChanges implements MapPublisher {
  private readonly parts: RingChangesParts;
  private file: ChangeFile | undefined;
  private change: { readonly ring: RingChange; readonly opened: AsyncDisposableStack } | undefined;
  /** The device that the running change removes. */
  private removed: RingDevice | undefined;
  private working = false;
  private readonly moves: MoveCheck;

  constructor(parts: RingChangesParts) {
    this.parts = parts;
    this.moves = new MoveCheck(parts);
    const { controller, others } = parts;
    controller.onBegin = () => {
      this.open();
      void this.publish(controller.membership.map);
    };
    for (const front of others) front.onBegin = () => void front.adopt(controller.membership.map);
    this.open();
  }

  get view(): RingView {
    return this.parts.controller.membership.view;
  }

  /** The progress of the running change, if any. */
  get waitsFor(): string | undefined {
    if (!this.working) return undefined;
    return JSON.stringify(this.change?.ring.progress());
  }

  /** API nodes get the map first, because devices reject callers with an older one. */
  async publish(map: ClusterMap): Promise<ReadonlySet<string>> {
    this.checkMotion(map);
    if (map.next === undefined) await this.moves.end(map.ring);
    for (const front of this.parts.others) await front.adopt(map);
    for (const machine of this.parts.machines.values())
      machine.ringEpoch = Math.max(machine.ringEpoch, map.epoch);
    return new Set();
  }

  private checkMotion({ ring, next = ring }: ClusterMap): void {
    for (let partition = 0; partition < ring.partitionCount; partition++) {
      const before = ring.primaries(partition);
      const arriving = next
        .primaries(partition)
        .filter((device) => !before.some(({ id }) => id === device.id));
      const leaving = before.length + arriving.length - next.primaries(partition).length;
      if (arriving.length > 1 || leaving > 1)
        this.parts.report(`${arriving.length} replicas of partition ${partition} move at once`);
    }
  }

  /** Runs one change to its end, unless another is running. */
  async one(): Promise<void> {
    if (this.working || this.change === undefined) return;
    const { time, random, note, controller, growth } = this.parts;
    const request = this.parts.nextChange?.(this.ring(), random) ?? this.request();
    this.working = true;
    controller.isMoving = true;
    this.moves.begin(this.ring());
    note(`ring change ${JSON.stringify(request)}`);
    this.change.ring.begin(withoutAsking(targetOf(this.ring(), request, { growth })), 0);
    this.start();
    const undoMs = random.below(4) === 0 ? time.monotonicMs() + random.unit() * 120_000 : Infinity;
    while (this.isRunning()) {
      await time.sleep(pollEveryMs);
      if (time.monotonicMs() < undoMs || this.file?.state !== 'running') continue;
      if (this.change.ring.isEnding) continue;
      note('ring change undone');
      this.change.ring.undo();
    }
    controller.isMoving = false;
    await this.change.opened.disposeAsync();
    this.open();
    note(`ring change ${this.file?.state}`);
    if (this.removed !== undefined) await this.bringBack(this.removed);
    this.removed = undefined;
    this.working = false;
  }

  private isRunning(): boolean {
    return this.file?.state === 'running' || this.file?.state === 'undoing';
  }

  private ring(): Ring {
    return this.parts.controller.membership.map.ring;
  }

  private request(): RingChangeRequest {
    const { random, devicesMin, machines, mayForget } = this.parts;
    const present = this.ring().devices.filter((device) => device !== undefined);
    const some = (from: readonly RingDevice[]) => from[random.below(from.length)];
    const active = present.filter(({ weight }) => weight > 0);
    const idle = some(present.filter(({ weight }) => weight === 0));
    const leaving = some(active);
    const weights: Record<string, number> = {};
    const request: RingChangeRequest = { weights, remove: [] };
    const kind = random.below(6);
    if (kind === 0 && active.length > replicasMax) {
      const { replicaCount } = this.ring();
      return { ...request, replicas: replicaCount < replicasMax ? replicasMax : replicasMax - 1 };
    }
    if (kind === 1) {
      for (const { device } of active) weights[device] = 50 + random.below(150);
      return request;
    }
    // Add a spare device if there is one, so that another may leave.
    if (idle !== undefined) weights[idle.device] = 100;
    const mayLeave = active.length + (idle === undefined ? 0 : 1) > devicesMin;
    if (leaving === undefined || !mayLeave || (kind === 2 && idle !== undefined)) return request;
    if (kind === 3) return { weights: { ...weights, [leaving.device]: 0 }, remove: [] };
    const machine = machines.get(leaving.id);
    if (machine === undefined || !mayForget(machine)) return request;
    this.removed = leaving;
    return { weights, remove: [leaving.device] };
  }

  /** Wipes a removed device and adds it again with weight 0. */
  private async bringBack(device: RingDevice): Promise<void> {
    if (this.ring().devices[device.id] !== undefined) return;
    const { controller, machines, note } = this.parts;
    const machine = machines.get(device.id);
    note(`wipe ${machine?.name}`);
    machine?.powerOff();
    machine?.wipe();
    await machine?.start();
    const add = (map: ClusterMap) => {
      const devices = [...map.ring.devices];
      devices[device.id] = { ...device, weight: 0 };
      return { ...map, ring: new Ring({ ...map.ring, devices }) };
    };
    const { signal } = new AbortController();
    while (this.ring().devices[device.id] === undefined)
      await controller.orDies((membership) => membership.change(add, signal));
  }

  /** Resumes an unfinished change, as the controller does at startup. */
  private open(): void {
    const { membership, replicator } = this.parts.controller;
    membership.publishTo([this]);
    const store: RingChangeStore = {
      load: () => this.file,
      save: (file) => {
        this.file = file;
      },
    };
    const ring = new RingChange({
      store,
      membership,
      replicator,
      partitionsMax,
      log: silentLogger,
      observers: noObservers,
    });
    this.change = { ring, opened: new AsyncDisposableStack() };
    if (this.isRunning()) this.start();
  }

  private start(): void {
    this.change?.ring.start(this.change.opened);
  }
}
