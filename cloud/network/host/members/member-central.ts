/** The controller's view of OVN's central daemons, which run in the members' data planes. */
import type { Duplex } from 'node:stream';
import { Failure, pollUntil, type Random } from '#common';
import { OvnCentral } from '../central.ts';
import { run } from '../commands.ts';
import { RaftCluster, type RaftClusterParts } from './raft-cluster.ts';
import { databases } from './raft-plan.ts';

export interface MemberCentralParts extends RaftClusterParts {
  readonly folder: string;
  readonly random: Random;
}

/** Long enough for a rebuild. */
const readyMs = 90_000;
const pollMs = 250;

export class MemberCentral {
  readonly cluster: RaftCluster;
  private readonly parts: MemberCentralParts;

  constructor(parts: MemberCentralParts) {
    this.parts = parts;
    this.cluster = new RaftCluster(parts);
  }

  /** A new one each time, because a rebuild can replace the CA. */
  private get local(): OvnCentral {
    const { folder, clock, random } = this.parts;
    return new OvnCentral(folder, clock, random);
  }

  async start(isClosed: () => boolean): Promise<void> {
    const { clock, self } = this.parts;
    const outcome = await pollUntil({ clock, everyMs: pollMs, limitMs: readyMs }, async () => {
      if (isClosed()) return 'closed';
      await this.cluster.check();
      return this.cluster.isReady && 'ready';
    });
    if (outcome === undefined) throw notReady(this.cluster.problems.get(self));
    if (outcome === 'ready') await this.upgradeSchemas();
  }

  async ensure(): Promise<string[]> {
    await this.cluster.check();
    return [];
  }

  async southAs(chassis: string): Promise<Duplex> {
    if (!this.cluster.isReady) throw notReady(undefined);
    return await this.local.access.connect(chassis);
  }

  /** Never downwards: members may have different versions of OVN during an upgrade. */
  private async upgradeSchemas(): Promise<void> {
    const { socket, southSocket } = this.local;
    for (const { name, short } of databases) {
      const server = `unix:${short === 'nb' ? socket : southSocket}`;
      const schema = `/usr/share/ovn/ovn-${short}.ovsschema`;
      const served = await run('ovsdb-client', ['get-schema-version', server, name]);
      const installed = await run('ovsdb-tool', ['schema-version', schema]);
      if (installed.localeCompare(served, 'en', { numeric: true }) > 0)
        await run('ovsdb-client', ['convert', server, schema]);
    }
  }
}

const notReady = (cause: string | undefined): Failure =>
  new Failure(
    'unreachable',
    'ovn-silent',
    `OVN is not ready on the controller (${cause ?? 'its databases have no quorum'}). Check the members with pileus status`,
  );
