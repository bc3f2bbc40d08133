/** Reconciles OVN with the model. Each pass compares both in full, so it repairs any drift. */

import { type Clock, type Logger, messageOf, type Timer } from '#common';
import type { VipWatch } from '../balancing/vip-watch.ts';
import type { NetworkCore } from '../core.ts';
import type { Kind, Port } from '../model/documents.ts';
import type { OvsdbClient } from '../ovsdb/client.ts';
import { mapOf } from '../ovsdb/values.ts';
import { effectiveModel } from '../tenancy/effective-model.ts';
import { Applier, type Database } from './applier.ts';
import { CommitWatch, incrementNbCfg } from './commit-watch.ts';
import type { Desired, RowOwner } from './desired.ts';
import type { Difference } from './difference.ts';
import { type Model, ModelCache } from './model.ts';
import { render } from './render.ts';
import type { Chassis } from './render-options.ts';
import { fencedByTerm } from './term-fence.ts';

const settleMs = 20;

export interface Drift {
  /** Rows that were missing, modified or unknown although their inputs had not changed. */
  readonly repaired: number;
  readonly lastRepairedAtUs: number | undefined;
  readonly lastError: string | undefined;
  /** The last pass found no difference and no rejected row. */
  readonly inSync: boolean;
  /** Resources with a row that OVN rejects. Only these differ from the model. */
  readonly setAside: readonly RejectedResource[];
}

export interface RejectedResource {
  readonly subject: RowOwner;
  readonly reason: string;
}

export interface ReconcilerParts {
  readonly core: NetworkCore;
  readonly northbound: OvsdbClient;
  readonly southbound: OvsdbClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly vips?: VipWatch;
  readonly term?: number | undefined;
  /** Called after each pass, so that hosts can follow the model. */
  rendered(model: Model): void;
}

export class Reconciler {
  private readonly parts: ReconcilerParts;
  private readonly cache: ModelCache;
  private readonly database: Database;
  private readonly applier: Applier;
  private readonly commits: CommitWatch;
  private timer: Timer | undefined;
  private running: Promise<void> | undefined;
  private isRerunDue = false;
  private isClosed = false;
  /** Identifies the inputs of the last successful pass. */
  private applied: string | undefined;
  private state: Drift = {
    repaired: 0,
    lastRepairedAtUs: undefined,
    lastError: undefined,
    inSync: false,
    setAside: [],
  };

  constructor(parts: ReconcilerParts) {
    this.parts = parts;
    this.cache = new ModelCache(parts.core);
    const { northbound, term } = parts;
    this.database = term === undefined ? northbound : fencedByTerm(northbound, term);
    this.applier = new Applier(this.database, parts.clock);
    this.commits = new CommitWatch(parts.northbound, parts.clock);
  }

  get drift(): Drift {
    return this.state;
  }

  refusalOf(kind: Kind, id: string): string | undefined {
    const held = this.state.setAside.find(
      ({ subject }) => subject.id === id && subject.kind === kind,
    );
    return held?.reason;
  }

  wake(): void {
    if (this.isClosed) return;
    if (this.running !== undefined) {
      this.isRerunDue = true;
      return;
    }
    this.schedule(settleMs);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await this.running;
  }

  private schedule(delayMs: number): void {
    this.timer?.cancel();
    this.timer = this.parts.clock.after(delayMs, () => {
      this.running = this.runPass().finally(() => {
        this.running = undefined;
        const soon = this.isRerunDue;
        this.isRerunDue = false;
        if (!this.isClosed) this.schedule(soon ? settleMs : this.parts.core.settings.reconcileMs);
      });
    });
  }

  private async runPass(): Promise<void> {
    const { core, northbound, southbound, log } = this.parts;
    if (!northbound.synced || !southbound.synced) return;
    try {
      const { model, withheld } = effectiveModel(await this.cache.read());
      const chassis = chassisOf(southbound);
      const { settings } = core;
      const selections = this.parts.vips?.select(model, southbound) ?? {};
      const dnsServers = core.dnsServers();
      const desired = render(model, {
        selections,
        chassis,
        distributesFloatingIps: this.parts.term !== undefined,
        dhcpLeaseS: settings.dhcpLeaseS,
        dnsDomain: settings.dnsDomain,
        dnsServers,
      });
      const difference = await this.apply(desired);
      await forgetNeighbors(southbound, withheld);
      this.parts.vips?.written(northbound);
      // A difference caused by changed inputs is not drift.
      const applied = JSON.stringify([this.cache.version, chassis, selections, dnsServers]);
      if (applied === this.applied) this.note(difference);
      // The first pass checks that northd can commit, because it may have been upgraded.
      if (this.applied === undefined) await this.database.transact([incrementNbCfg]);
      this.applied = applied;
      const lastError = this.commits.findProblem();
      const isDone = difference.operations.length === 0 && this.state.setAside.length === 0;
      this.state = { ...this.state, lastError, inSync: isDone && lastError === undefined };
      this.parts.rendered(model);
    } catch (error) {
      this.state = { ...this.state, lastError: messageOf(error), inSync: false };
      log.warn({ err: error }, `failed to update OVN: ${messageOf(error)}`);
    }
  }

  /** Records rejected rows even if the pass fails. */
  private async apply(desired: Desired): Promise<Difference> {
    try {
      return await this.applier.apply(desired);
    } finally {
      this.logRejections([...desired.unrendered, ...this.applier.refusals]);
    }
  }

  /** Logs each rejection once. */
  private logRejections(setAside: readonly RejectedResource[]): void {
    const before = new Set(this.state.setAside.map(lineOf));
    for (const one of setAside)
      if (!before.has(lineOf(one)))
        this.parts.log.error({ ...one.subject }, `OVN rejected a row: ${lineOf(one)}`);
    this.state = { ...this.state, setAside };
  }

  private note({ touched, removed }: Difference): void {
    const repaired = touched.length + removed;
    if (repaired === 0) return;
    this.state = {
      ...this.state,
      repaired: this.state.repaired + repaired,
      lastRepairedAtUs: this.parts.clock.nowUs(),
    };
    this.parts.log.info({ repaired, removed }, 'repaired drift in OVN');
  }
}

/** Routers keep a learned MAC forever, and would go on sending to a port that is withheld. */
async function forgetNeighbors(southbound: OvsdbClient, ports: readonly Port[]): Promise<void> {
  const operations = ports.map(({ mac_address }) => ({
    op: 'delete',
    table: 'MAC_Binding',
    where: [['mac', '==', mac_address]],
  }));
  if (operations.length > 0) await southbound.transact(operations);
}

const lineOf = ({ subject, reason }: RejectedResource): string =>
  `${subject.kind} ${subject.id}: ${reason}`;

export function chassisOf(southbound: OvsdbClient): Chassis[] {
  const chassis = [...southbound.rows('Chassis').values()].map((row) => {
    const config = { ...mapOf(row.external_ids), ...mapOf(row.other_config) };
    const mappings = config['ovn-bridge-mappings'] ?? '';
    return {
      name: String(row.name),
      hostname: String(row.hostname),
      physical: mappings
        .split(',')
        .map((one) => one.split(':')[0] ?? '')
        .filter((one) => one !== ''),
    };
  });
  return chassis.sort((one, other) => (one.name < other.name ? -1 : 1));
}
