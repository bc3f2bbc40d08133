/** Identity services that are joined as regions in one process, over links that a test can cut. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { sql } from 'kysely';
import { Failure, systemRandom } from '#common';
import type { EngineName } from '../../state/testing/engines.ts';
import { AtRestCipher } from '../at-rest-cipher.ts';
import type { IdentityPeer, RegionLink, RegionView } from '../regions/region-link.ts';
import { decodeChanges, type Row, rowsByAddress } from '../regions/replicated-tables.ts';
import type { IdentityReplication } from '../regions/replication.ts';
import { RowStore } from '../regions/row-store.ts';
import type { FormerName, IdentityTables } from '../tables.ts';
import { Planes } from './planes.ts';

interface TestRegion {
  readonly planes: Planes;
  readonly replication: IdentityReplication;
}

export class TestRegions {
  home = 'paris';
  /** How many rows the updates have carried. */
  sentRows = 0;
  readonly joined = new Set(['paris']);
  readonly cut = new Set<string>();
  private readonly removedRegions: RegionView['removedRegions'][number][] = [];
  private readonly regions = new Map<string, TestRegion>();
  /** Includes the regions that were replaced. */
  private readonly started: TestRegion[] = [];

  async start(name: string, engine: EngineName = 'sqlite'): Promise<Planes> {
    return this.attach(name, await Planes.start(engine));
  }

  /** SQLite only. Returns the path of the copy. */
  async backUp(name: string): Promise<string> {
    const { cloud } = this.get(name).planes;
    const path = join(cloud.folder, 'backup.sqlite');
    await sql`vacuum into ${path}`.execute(cloud.state.db);
    return path;
  }

  compare(name: string, peer: string) {
    return this.get(name).replication.compare(peer);
  }

  async restart(
    name: string,
    { backup, isRestored }: { backup?: string; isRestored?: boolean } = {},
  ): Promise<void> {
    const { planes, replication } = this.get(name);
    await replication.close();
    await planes.stopControl();
    if (backup !== undefined) fs.renameSync(backup, join(dirname(backup), 'state.sqlite'));
    await planes.startControl();
    await this.attach(name, planes, isRestored);
  }

  control(name: string): IdentityReplication['control'] {
    return this.get(name).replication.control;
  }

  /** Like `pileus region remove --lost` in the region `by`. The removed region does not notice. */
  async remove(name: string, by: string): Promise<void> {
    this.removedRegions.push({ name, id: this.idOf(name), atUs: Date.now() * 1000 });
    this.joined.delete(name);
    if (this.home === name) this.home = by;
    await this.control(by).applyRemovals();
  }

  /** `meanwhile` runs when the home has the newcomer's rows, and the directory lacks it. */
  async join(
    region: string,
    { leftAtUs, meanwhile }: { leftAtUs?: number; meanwhile?: () => Promise<void> } = {},
  ): Promise<readonly FormerName[]> {
    const [newcomer, id] = [this.control(region), this.idOf(region)];
    try {
      const tables = await newcomer.beginJoin();
      const names = await this.control(this.home).admit({ region, id, tables, leftAtUs });
      await meanwhile?.();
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
    for (const { replication } of this.started) await replication.close();
    for (const planes of new Set(this.started.map(({ planes }) => planes))) await planes.close();
  }

  private async attach(name: string, planes: Planes, isRestored = false): Promise<Planes> {
    const region = {
      planes,
      replication: await planes.cloud.identity.replicate(this.linkOf(name), isRestored),
    };
    this.regions.set(name, region);
    this.started.push(region);
    return planes;
  }

  private idOf(name: string): string {
    return `${name}-${this.removedRegions.filter((gone) => gone.name === name).length}`;
  }

  private get(name: string) {
    const region = this.regions.get(name);
    if (region === undefined) throw new Error(`no region ${name}`);
    return region;
  }

  private linkOf(self: string): RegionLink {
    const selfId = this.idOf(self);
    const isJoined = () => this.joined.has(self) && this.idOf(self) === selfId;
    const reaches = (name: string) => !this.cut.has(name) && !this.cut.has(self);
    const peer = (name: string): IdentityPeer => {
      if (!reaches(name)) throw new Failure('unreachable', 'region-unreachable', 'The link is cut');
      const calls = this.get(name).replication.peer(self);
      const receive: IdentityPeer['receive'] = (update) => {
        this.sentRows += update.changes === undefined ? 0 : decodeChanges(update.changes).length;
        return calls.receive(update);
      };
      return { ...calls, receive };
    };
    return {
      peer,
      moveHome: async (region) => {
        this.home = region;
      },
      view: async () => {
        const own = { self, selfId, epoch: '' };
        if (!isJoined()) return { ...own, home: self, peers: [], removedRegions: [] };
        const peers = [...this.joined]
          .filter((name) => name !== self)
          .map((name) => ({ name, id: this.idOf(name), epoch: '', isReachable: reaches(name) }));
        return { ...own, home: this.home, peers, removedRegions: [...this.removedRegions] };
      },
    };
  }
}
