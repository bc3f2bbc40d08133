/** Keeps changing the ring during a storm, and tolerates a killed controller at any point. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '#common';
import type { CallName } from '#core/control/calls/call-table';
import type { NodeListEntry } from '#membership/call-table';
import type { RingProgress } from '#membership/call-types';
import { loadMap } from '#membership/cluster-map';
import { joinCluster } from '#membership/nodes/join';
import { call } from '#server/operator/client';
import { dataOf, type Machine, stopMachine } from '../../../../cli/testbed/test-cluster.ts';
import { addMachine } from './second-api-node.ts';
import type { StormMachines } from './storm-machines.ts';

const weight = 100;
const retryMs = 250;
/** A change waits for unreachable machines, and no fault lasts this long. */
const changeMsMax = 900_000;

const spareName = 'spare';

interface Invitation {
  readonly token: string;
}

interface ChangeRequest {
  readonly weights: Readonly<Record<string, number>>;
  readonly remove: readonly string[];
}

export class RingChanges {
  done = 0;
  private readonly machines: StormMachines;
  private readonly log: (line: string) => void;
  private readonly spare: Machine;
  private readonly givenUp = new AbortController();
  private readonly steps: AsyncGenerator<void>;

  constructor(machines: StormMachines, random: Random, log: (line: string) => void) {
    this.machines = machines;
    this.log = log;
    const { folder } = machines;
    const config = join(folder, spareName, 'node.yaml');
    this.spare = addMachine(folder, { name: spareName, place: 200, roles: ['storage'], config });
    this.steps = this.changes(random);
  }

  /** Stops between two changes, and resumes there on the next call. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) await this.steps.next();
  }

  /** Makes `run` fail with this reason, even during a change. */
  giveUp(reason: unknown): void {
    this.givenUp.abort(reason);
  }

  private async *changes(random: Random): AsyncGenerator<void> {
    for (;;) {
      const added = await this.join(1 + random.below(3));
      yield await this.change({ weights: { [added]: weight }, remove: [] }, `${added} is filled`);
      const other = `d${1 + random.below(this.machines.storage.length)}`;
      yield await this.change({ weights: { [other]: 0 }, remove: [] }, `${other} is drained`);
      yield await this.change({ weights: { [other]: weight }, remove: [] }, `${other} is filled`);
      await this.change({ weights: {}, remove: [added] }, `${added} is removed`);
      yield await this.leave();
    }
  }

  /** Returns the name of the new machine's device. */
  private async join(zone: number): Promise<string> {
    const { folder } = this.machines;
    const data = dataOf(folder, this.spare).root;
    const device = await this.retrying(async () => {
      const listed = await this.spareNode();
      if (listed !== undefined) return listed.devices[0];
      fs.rmSync(data, { recursive: true, force: true });
      const { token } = (await this.request('node-add', { name: spareName, zone })) as Invitation;
      const how = { data, host: this.spare.address, port: 8090, devices: [] };
      await joinCluster(token, how);
      throw new Error('it must be listed now');
    });
    await this.machines.start(this.spare);
    return device ?? '';
  }

  private async leave(): Promise<void> {
    await this.retrying(async () => {
      if ((await this.spareNode()) !== undefined)
        await this.request('node-remove', { name: spareName });
    });
    await stopMachine(this.machines.folder, this.spare);
  }

  private async spareNode(): Promise<NodeListEntry | undefined> {
    const nodes = (await this.request('node-list')) as readonly NodeListEntry[];
    return nodes.find(({ name }) => name === spareName);
  }

  private async change(change: ChangeRequest, what: string): Promise<void> {
    const beganMs = performance.now();
    await this.retrying(async () => {
      const { state, waits_for: waitsFor } = (await this.request('ring-status')) as RingProgress;
      if (state !== 'running') {
        if (this.isRingAs(change)) return;
        await this.request('ring-apply', { ...change, force: true });
      }
      throw new Error(`the ring is being changed: ${what}; waits for ${waitsFor}`);
    });
    this.done += 1;
    this.log(`ring: ${what}, after ${((performance.now() - beganMs) / 1000).toFixed(1)} s`);
  }

  private isRingAs({ weights, remove }: ChangeRequest): boolean {
    const devices = loadMap(dataOf(this.machines.folder, this.machines.front))?.ring.devices ?? [];
    const weightOf = (name: string) => devices.find((one) => one?.device === name)?.weight;
    return (
      Object.entries(weights).every(([name, expected]) => weightOf(name) === expected) &&
      remove.every((name) => weightOf(name) === undefined)
    );
  }

  private request(what: CallName, args = {}): Promise<unknown> {
    return call(dataOf(this.machines.folder, this.machines.front), what, args);
  }

  /** Retries, because the controller may be down or busy with an earlier change. */
  private async retrying<T>(work: () => Promise<T>): Promise<T> {
    const giveUpAt = performance.now() + changeMsMax;
    for (;;) {
      this.givenUp.signal.throwIfAborted();
      try {
        return await work();
      } catch (error) {
        if (performance.now() > giveUpAt) throw error;
      }
      await sleep(retryMs);
    }
  }
}
