/** What the members say about the cluster: who has which role, and whether it has recovered. */
import { messageOf, pollUntil, systemClock, unlessLate } from '#common';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import type { MemberCluster } from '../../cli/testbed/member-cluster.ts';

const statusMsMax = 15_000;

export class ClusterWatch {
  /** A lower bound, since a member's count ends with its process. */
  tombstonesPurged = 0;
  /** By controller. */
  private readonly lastPurged = new Map<string | undefined, number>();
  private readonly cluster: MemberCluster;

  constructor(cluster: MemberCluster) {
    this.cluster = cluster;
  }

  folderOf(name = 'm1'): DataFolder {
    return dataFolder(this.cluster.get(name).data);
  }

  /** A role is undefined while it moves. */
  async findRoles(): Promise<Record<'controller' | 'address', string | undefined>> {
    const [status, address] = await Promise.allSettled([
      unlessLate(systemClock, statusMsMax, call(this.folderOf(), 'status')),
      unlessLate(systemClock, statusMsMax, call(this.folderOf(), 'address-show')),
    ]);
    const machines = status.status === 'fulfilled' ? status.value?.machines : [];
    return {
      controller: machines?.find(({ controller }) => controller)?.name,
      address: address.status === 'fulfilled' ? address.value?.heldBy[0] : undefined,
    };
  }

  /** Resolves to nothing once every replica is in place, and otherwise to what is missing. */
  untilRecovered(limitMs: number): Promise<string[]> {
    return this.until('m1', limitMs, ({ machines }) => [
      ...machines
        .filter(({ state }) => state !== 'up')
        .map(({ name, state }) => `${name} is ${state}`),
      ...(machines.some(({ controller }) => controller) ? [] : ['there is no controller']),
    ]);
  }

  untilRefilled(name: string, limitMs: number): Promise<string[]> {
    return this.until(name, limitMs, ({ machines }) =>
      machines.some((one) => one.name === name && one.state === 'up') ? [] : [`${name} is not up`],
    );
  }

  /** Two reports in a row must agree, since the first after a change may be older than it. */
  private async until(
    member: string,
    limitMs: number,
    findMissing: (status: CloudStatus) => string[],
  ): Promise<string[]> {
    let missing: string[] = ['nothing was reported'];
    const isDone = await pollUntil({ clock: systemClock, everyMs: 1_000, limitMs }, async () => {
      const wasComplete = missing.length === 0;
      missing = await this.inspect(member, findMissing);
      return wasComplete && missing.length === 0;
    });
    return isDone ? [] : missing;
  }

  private async inspect(member: string, findMissing: (status: CloudStatus) => string[]) {
    try {
      const status = await unlessLate(
        systemClock,
        statusMsMax,
        call(this.folderOf(member), 'status'),
      );
      if (status === undefined) return [`${member} does not answer status`];
      const missing = findMissing(status);
      if (missing.length === 0) this.countPurged(status);
      return missing.length === 0 ? [] : [...missing, ...status.problems];
    } catch (error) {
      return [`${member}: ${messageOf(error)}`];
    }
  }

  private countPurged({ machines, copies }: CloudStatus): void {
    const name = machines.find(({ controller }) => controller)?.name;
    const count = copies.reclaim.forgottenRows;
    this.tombstonesPurged += Math.max(0, count - (this.lastPurged.get(name) ?? count));
    this.lastPurged.set(name, count);
  }
}
