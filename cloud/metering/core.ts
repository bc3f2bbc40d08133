/** What every part of the metering service shares. */
import type { Kysely, Transaction } from 'kysely';
import type { Quotas } from '#cloud/quotas';
import { isPostgres, roomOf, type State } from '#cloud/state';
import type { Rows } from '#cluster';
import {
  type Clock,
  type Logger,
  type Random,
  randomUuid,
  steadyTime,
  type TaskPool,
} from '#common';
import { keepUsOfGroup } from './resources/archive-rows.ts';
import type { MeteringSettings } from './settings.ts';
import { MeasureStore } from './store/measure-store.ts';
import type { MeteringTables } from './tables.ts';
import { Buffers } from './work/buffers.ts';

export type Db = Kysely<MeteringTables>;
export type Tx = Transaction<MeteringTables>;

export interface MeteringCoreOptions {
  readonly state: State;
  readonly quotas: Quotas;
  /** The cluster's rows, where measures lie. */
  readonly tables: Rows;
  readonly settings: MeteringSettings;
  /** True while nothing may expire: a restored database may have outdated archive policies. */
  readonly holdsDeletions?: () => Promise<boolean>;
  readonly pool: TaskPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export const metricQuota = 'metering.metrics';

export class MeteringCore {
  readonly db: Db;
  readonly onPostgres: boolean;
  readonly quotas: Quotas;
  readonly measures: MeasureStore;
  readonly pool: TaskPool;
  readonly buffers = new Buffers();
  readonly settings: MeteringSettings;
  readonly clock: Clock;
  readonly log: Logger;
  /** The time by which ended resources are deleted. */
  readonly steadyUs: () => number;
  readonly holdsDeletions: () => Promise<boolean>;
  private readonly random: Random;
  private readonly state: State;

  constructor(options: MeteringCoreOptions) {
    this.state = options.state;
    this.db = options.state.db.$extendTables<MeteringTables>();
    this.onPostgres = isPostgres(options.state.db);
    this.quotas = options.quotas;
    this.quotas.add([{ resource: metricQuota, defaultLimit: options.settings.metricsPerProject }]);
    this.holdsDeletions = options.holdsDeletions ?? (async () => false);
    this.measures = new MeasureStore(options.tables, {
      nowUs: () => this.nowUs(),
      keepUs: async (group) =>
        (await this.holdsDeletions())
          ? Number.POSITIVE_INFINITY
          : await keepUsOfGroup(this.db, group),
    });
    this.steadyUs = steadyTime(options.clock);
    this.settings = options.settings;
    this.pool = options.pool;
    this.clock = options.clock;
    this.log = options.log;
    this.random = options.random;
  }

  newId(): string {
    return randomUuid(this.random);
  }

  nowUs(): number {
    return this.clock.nowUs();
  }

  change<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.state.transaction((untyped) => work(roomOf<MeteringTables>(untyped)));
  }

  /** The same where metrics of a project are made: such changes wait for one another. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    const lock = this.quotas.lockOf(projectId);
    return this.state.transaction((untyped) => work(roomOf<MeteringTables>(untyped)), { lock });
  }
}
