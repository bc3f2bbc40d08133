/** The core of the metering service: its tables, measure store and quotas. */

import type { TaskPool } from '#common';
import type { OutgoingGate } from '#common/outgoing-gate';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { Quotas } from '#core/quotas';
import type { MeteringSettings } from '#core/schemas/metering/settings';
import { isPostgres } from '#core/state';
import type { Rows } from '#quorum';
import type { Tx } from './database.ts';
import { keepUsOfGroup } from './resources/archive-rows.ts';
import { MeasureStore } from './store/measure-store.ts';
import type { MeteringTables } from './tables.ts';
import { Buffers } from './work/buffers.ts';

export interface MeteringCoreOptions extends ServiceParts {
  readonly quotas: Quotas;
  readonly tables: Rows;
  readonly settings: MeteringSettings;
  /** True while nothing may expire: a restored database may have outdated archive policies. */
  readonly holdsDeletions?: () => Promise<boolean>;
  readonly outgoing?: OutgoingGate;
  readonly pool: TaskPool;
}

export const metricQuota = 'metering.metrics';

export class MeteringCore extends ServiceCore<MeteringTables> {
  readonly onPostgres: boolean;
  readonly quotas: Quotas;
  readonly measures: MeasureStore;
  readonly pool: TaskPool;
  readonly buffers = new Buffers();
  readonly settings: MeteringSettings;
  readonly holdsDeletions: () => Promise<boolean>;
  readonly outgoing: OutgoingGate | undefined;

  constructor(options: MeteringCoreOptions) {
    super(options);
    this.onPostgres = isPostgres(options.state.db);
    this.quotas = options.quotas;
    this.quotas.add([{ resource: metricQuota, defaultLimit: options.settings.metricsPerProject }]);
    this.outgoing = options.outgoing;
    this.holdsDeletions = options.holdsDeletions ?? (async () => false);
    this.measures = new MeasureStore(options.tables, {
      nowUs: () => this.clock.earliestUs(),
      keepUs: async (group) =>
        (await this.holdsDeletions())
          ? Number.POSITIVE_INFINITY
          : await keepUsOfGroup(this.db, group),
    });
    this.settings = options.settings;
    this.pool = options.pool;
  }

  /** A change that touches a project's quotas; such changes run one at a time. */
  changeOf<T>(projectId: string, work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.change(work, this.quotas.lockOf(projectId));
  }
}
