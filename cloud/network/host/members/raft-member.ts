/**
 * One member's part of OVN's Raft clusters. It carries out the controller's plan
 * (`raft-cluster.ts`) and restarts its daemons. Calls must not overlap.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, ifThere, isFailure, type Logger, messageOf, type Random } from '#common';
import type { CertificateAndKey } from '#wire';
import { ensureAll, OvnCentral } from '../central.ts';
import { run, succeeds } from '../commands.ts';
import type { OvsDaemon } from '../daemon.ts';
import { prepareDatabase } from '../databases.ts';
import { raftDaemons } from './raft-daemons.ts';
import {
  addressOf,
  databases,
  type OvnDatabase,
  parseRaftStatus,
  RaftCa,
  RaftPlan,
  type RaftState,
  type RaftStatus,
  type Voter,
} from './raft-plan.ts';

export interface RaftMemberParts {
  readonly folder: string;
  readonly hostname: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export const RaftChange = Type.Object({
  plan: RaftPlan,
  /** Start the clusters here, with the rows of the present files or with none. */
  create: Type.Optional(Type.Enum(['copy', 'empty'])),
  /** With `create`: the clusters get a new CA. */
  replacesCa: Type.Optional(Type.Boolean()),
  /** Discard the present files, and join the clusters that have this CA. */
  join: Type.Optional(RaftCa),
});
export type RaftChange = Static<typeof RaftChange>;

/** Twice OVSDB's default, which causes elections on a busy machine. Traffic is not affected. */
const electionMs = 2_000;
const certificateCheckMs = 3_600_000;

export class RaftMember {
  private readonly parts: RaftMemberParts;
  private readonly central: OvnCentral;
  private readonly planFile: string;
  private daemons: readonly OvsDaemon[] = [];
  private certifiedMs = 0;

  constructor(parts: RaftMemberParts) {
    this.parts = parts;
    this.central = new OvnCentral(parts.folder, parts.clock, parts.random);
    this.planFile = join(parts.folder, 'raft.json');
  }

  async state(): Promise<RaftState> {
    const plan = this.storedPlan();
    const status: Record<string, RaftStatus> = {};
    for (const database of this.voterIn(plan) === undefined ? [] : databases)
      try {
        status[database.name] = parseRaftStatus(await this.control(database, 'cluster/status'));
      } catch (error) {
        // The controller reports a server without a status, and replaces it.
        if (!isFailure(error, 'unreachable')) throw error;
      }
    return { ...(plan && { plan }), status, isSupervised: this.daemons.length > 0 };
  }

  authority(): Promise<CertificateAndKey> {
    return this.central.access.authorityOf();
  }

  async apply({ plan, create, replacesCa, join: authority }: RaftChange): Promise<void> {
    const { central, parts } = this;
    const before = this.storedPlan();
    const self = this.voterIn(plan);
    const daemons = raftDaemons({ central, clock: parts.clock }, plan, self);
    this.daemons = [];
    fs.mkdirSync(parts.folder, { recursive: true, mode: 0o700 });
    const isMoved = JSON.stringify(self) !== JSON.stringify(this.voterIn(before));
    if (create !== undefined || authority !== undefined || isMoved) {
      // Without a plan, files that a crash leaves half replaced belong to no generation.
      fs.rmSync(this.planFile, { force: true });
      await central.stop();
      if (authority !== undefined) central.access.adopt(authority);
      if (replacesCa === true) await central.access.replaceCa();
      if (create !== 'copy')
        for (const database of databases) fs.rmSync(this.fileOf(database), { force: true });
    } else if (JSON.stringify(before) !== JSON.stringify(plan)) await daemons.at(-1)?.stop();
    await central.access.prepare();
    if (self !== undefined)
      for (const database of databases)
        await (create ? this.create(database, self) : this.join(database, self, plan));
    fs.writeFileSync(`${this.planFile}.new`, JSON.stringify(plan), { flush: true });
    fs.renameSync(`${this.planFile}.new`, this.planFile);
    this.daemons = daemons;
    await this.ensure();
  }

  /** The copy keeps the tunnel keys, so the flows of running guests do not change. */
  private async create(database: OvnDatabase, self: Voter): Promise<void> {
    const file = this.fileOf(database);
    const [copy, next] = [`${file}.copy`, `${file}.new`];
    const schema = `/usr/share/ovn/ovn-${database.short}.ovsschema`;
    for (const path of [copy, next]) fs.rmSync(path, { force: true });
    let source = copy;
    try {
      if (await succeeds('ovsdb-tool', ['db-is-clustered', file]))
        await run('ovsdb-tool', ['cluster-to-standalone', copy, file]);
      else if (fs.existsSync(file)) fs.copyFileSync(file, copy);
      await prepareDatabase({ file: copy, schema });
    } catch (error) {
      this.parts.log.warn(`${file} is unreadable and is rebuilt empty: ${messageOf(error)}`);
      source = schema;
    }
    const timer = `--election-timer=${electionMs}`;
    await run('ovsdb-tool', [
      timer,
      'create-cluster',
      next,
      source,
      addressOf(self, database.raft),
    ]);
    fs.renameSync(next, file);
    fs.rmSync(copy, { force: true });
  }

  private async join(database: OvnDatabase, self: Voter, { voters }: RaftPlan): Promise<void> {
    const file = this.fileOf(database);
    if (fs.existsSync(file)) return;
    const others = voters.filter((voter) => voter !== self);
    const addresses = [self, ...others].map((voter) => addressOf(voter, database.raft));
    await run('ovsdb-tool', ['join-cluster', file, database.name, ...addresses]);
  }

  async kick(name: string, server: string): Promise<void> {
    for (const database of databases)
      if (database.name === name) await this.control(database, 'cluster/kick', server);
  }

  /** Returns the daemons that were not running. */
  async ensure(): Promise<string[]> {
    const nowMs = this.parts.clock.monotonicMs();
    if (this.daemons.length > 0 && nowMs - this.certifiedMs > certificateCheckMs) {
      await this.central.access.prepare();
      this.certifiedMs = nowMs;
    }
    return await ensureAll(this.daemons);
  }

  stop(): Promise<void> {
    this.daemons = [];
    return this.central.stop();
  }

  /** A damaged file counts as none, and the member joins again. */
  private storedPlan(): RaftPlan | undefined {
    try {
      const plan: unknown = ifThere(() => JSON.parse(fs.readFileSync(this.planFile, 'utf8')));
      return Value.Check(RaftPlan, plan) ? plan : undefined;
    } catch (error) {
      if (error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  private voterIn(plan: RaftPlan | undefined): Voter | undefined {
    return plan?.voters.find(({ name }) => name === this.parts.hostname);
  }

  private fileOf({ short }: OvnDatabase): string {
    return join(this.parts.folder, `${short}.db`);
  }

  private control(database: OvnDatabase, command: string, ...args: string[]): Promise<string> {
    const target = join(this.parts.folder, `${database.daemon}.ctl`);
    return run('ovs-appctl', ['-T', '5', '-t', target, command, database.name, ...args]);
  }
}
