/** Identity services that are joined as regions in one process, over links that a test can cut. */
import { Failure, systemRandom } from '#common';
import type { EngineName } from '../../state/testing/engines.ts';
import { AtRestCipher } from '../at-rest-cipher.ts';
import type { IdentityPeer, RegionLink } from '../regions/region-link.ts';
import { type Row, rowsByAddress } from '../regions/replicated-tables.ts';
import type { IdentityReplication } from '../regions/replication.ts';
import { RowStore } from '../regions/row-store.ts';
import type { FormerName, IdentityTables } from '../tables.ts';
import { Planes } from './planes.ts';

export class TestRegions {
  home = 'paris';
  readonly joined = new Set(['paris']);
  readonly cut = new Set<string>();
  private readonly regions = new Map<
    string,
    { planes: Planes; replication: IdentityReplication }
  >();

  async start(name: string, engine: EngineName = 'sqlite'): Promise<Planes> {
    return this.attach(name, await Planes.start(engine));
  }

  async restart(name: string): Promise<void> {
    const { planes, replication } = this.get(name);
    await replication.close();
    await planes.stopControl();
    await planes.startControl();
    await this.attach(name, planes);
  }

  control(name: string): IdentityReplication['control'] {
    return this.get(name).replication.control;
  }

  async join(region: string, leftAtUs?: number): Promise<readonly FormerName[]> {
    const newcomer = this.control(region);
    try {
      const tables = await newcomer.beginJoin();
      const names = await this.control(this.home).admit({ region, tables, leftAtUs });
      await newcomer.completeJoin(region, names);
      this.joined.add(region);
      await this.settle();
      return names;
    } finally {
      await newcomer.endJoin();
    }
  }

  /** A change at the home brings every reachable region up to date. */
  settle(): Promise<void> {
    return this.get(this.home).planes.cloud.identity.rotateTokenKey();
  }

  async rows(name: string): Promise<Record<string, Row | null>> {
    const { cloud, sealingKey } = this.get(name).planes;
    const db = cloud.state.db.$extendTables<IdentityTables>();
    return Object.fromEntries(
      rowsByAddress(await new RowStore(db, new AtRestCipher(sealingKey, systemRandom)).readAll()),
    );
  }

  async close(): Promise<void> {
    for (const { replication } of this.regions.values()) await replication.close();
    for (const { planes } of this.regions.values()) await planes.close();
  }

  private async attach(name: string, planes: Planes): Promise<Planes> {
    this.regions.set(name, {
      planes,
      replication: await planes.cloud.identity.replicate(this.linkOf(name)),
    });
    return planes;
  }

  private get(name: string) {
    const region = this.regions.get(name);
    if (region === undefined) throw new Error(`no region ${name}`);
    return region;
  }

  private linkOf(self: string): RegionLink {
    const reaches = (name: string) => !this.cut.has(name) && !this.cut.has(self);
    const peer = (name: string): IdentityPeer => {
      if (!reaches(name)) throw new Failure('unreachable', 'region-unreachable', 'The link is cut');
      return this.get(name).replication.peer(self);
    };
    return {
      peer,
      moveHome: async (region) => {
        this.home = region;
      },
      view: async () => {
        if (!this.joined.has(self)) return { self, home: self, peers: [], removed: [] };
        const peers = [...this.joined]
          .filter((name) => name !== self)
          .map((name) => ({ name, isReachable: reaches(name) }));
        return { self, home: this.home, peers, removed: [] };
      },
    };
  }
}
