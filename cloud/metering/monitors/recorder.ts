/**
 * Stores monitors' samples as resources, metrics and measures. Resources are cached, so a repeated
 * poll writes one row for each; `refresh` detects deletions.
 */
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import { insertRows } from '#core/state';
import type { Creator } from '../caller.ts';
import { inChunks, keysAtOnce } from '../chunks.ts';
import type { MeteringCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { findArchivePolicy } from '../resources/archive-rows.ts';
import { insertMetric } from '../resources/metric-rows.ts';
import { presentResource, resourceIdOf } from '../resources/resource-rows.ts';
import { deleteResource, revise } from '../resources/write-resource.ts';
import { keepUsOf } from '../series/archive.ts';
import type { Value } from '../store/varints.ts';
import type { ResourceRow } from '../tables.ts';
import type { Meter, Sample } from './monitor.ts';
import { isRecorderOwned, moveResourceAside, type Ownership } from './set-aside.ts';

/** The creator of built-in metrics, which users cannot change. */
export const builtInCreator: Creator = { userId: 'pileus', projectId: '' };
const policyName = 'cloud';

interface Known {
  /** Project, user and attributes. */
  readonly facts: string;
  readonly group: string;
  readonly series: ReadonlyMap<string, number>;
}

interface Owned {
  readonly creator: Creator;
  readonly nowUs: number;
}

export interface SampleMeasures extends Owned {
  readonly measures: readonly (readonly { readonly timeUs: number; readonly value: Value }[])[];
}

const knownMax = 100_000;
const endedAtOnce = 500;

export class Recorder {
  private readonly core: MeteringCore;
  private readonly known = new LRUCache<string, Known>(upToEntries(knownMax));

  constructor(core: MeteringCore) {
    this.core = core;
  }

  async record(sample: Sample, timeUs: number): Promise<string> {
    const measures = sample.meters.map(({ value }) =>
      Number.isFinite(value) ? [{ timeUs, value }] : [],
    );
    return await this.keep(sample, { creator: builtInCreator, nowUs: timeUs, measures });
  }

  async keep(sample: Sample, { creator, nowUs, measures }: SampleMeasures): Promise<string> {
    const id = resourceIdOf(sample.id, creator);
    const { group, series } = await this.resource(id, sample, { creator, nowUs });
    const all = sample.meters.flatMap(({ name }, at) => {
      const seriesIndex = series.get(name);
      return seriesIndex === undefined
        ? []
        : (measures[at] ?? []).map((one) => ({ ...one, series: seriesIndex }));
    });
    await this.core.measures.append(group, all);
    return id;
  }

  /** Evicts cached resources whose metrics were deleted, or new measures would be lost. */
  async refresh(ids: Iterable<string>): Promise<void> {
    const cached = [...ids].flatMap((id) => {
      const known = this.known.peek(id);
      return known === undefined ? [] : [{ id, ...known }];
    });
    for (const some of inChunks(cached, keysAtOnce)) {
      const rows = await this.core.db
        .selectFrom('metering_metric')
        .select((select) => ['series_group', select.fn.countAll().as('count')])
        .where(
          'series_group',
          'in',
          some.map(({ group }) => group),
        )
        .groupBy('series_group')
        .execute();
      const counts = new Map(rows.map((row) => [row.series_group, Number(row.count)]));
      for (const { id, group, series } of some)
        if ((counts.get(group) ?? 0) !== series.size) this.known.delete(id);
    }
  }

  /** Ends the unreported resources of a type, and deletes those whose measures have expired. */
  async end(type: string, present: ReadonlySet<string>, atUs: number): Promise<void> {
    await this.refresh(present);
    const expiring = (
      await ownResources(this.core.db, type).where('ended_at_us', 'is', null).execute()
    ).filter(({ id }) => !present.has(id));
    for (const { id } of expiring) {
      this.known.delete(id);
      await this.core.change(async (tx) => {
        const row = await presentResource(tx, id);
        if (row !== undefined)
          await revise(this.core, tx, row, { ...changing(row), ended_at_us: atUs });
      });
    }
    if (await this.core.holdsDeletions()) return;
    const nowUs = Math.min(atUs, this.core.clock.earliestUs());
    for (const id of await this.expired(this.core.db, { type, nowUs }))
      await this.core.change(async (tx) => {
        // Checked again: the resource may have returned, or the policy may have been extended.
        if ((await this.expired(tx, { type, nowUs, id })).length > 0)
          await deleteResource(this.core, tx, id);
      });
  }

  /** Resources that ended before the retention period, unless a user added a metric to them. */
  private async expired(
    db: Db | Tx,
    { type, nowUs, id }: { readonly type: string; readonly nowUs: number; readonly id?: string },
  ): Promise<readonly string[]> {
    const policy = await findArchivePolicy(db, policyName);
    const beforeUs = policy === undefined ? 0 : nowUs - keepUsOf(policy);
    if (beforeUs <= 0) return [];
    const rows = await ownResources(db, type)
      .where('ended_at_us', '<', beforeUs)
      .$if(id !== undefined, (all) => all.where('id', '=', id ?? ''))
      .where(({ not, exists, selectFrom }) =>
        not(
          exists(
            selectFrom('metering_metric as metric')
              .select('metric.id')
              .whereRef('metric.resource_id', '=', 'metering_resource.id')
              .where('metric.creator_user_id', '<>', builtInCreator.userId),
          ),
        ),
      )
      .limit(endedAtOnce)
      .execute();
    return rows.map((row) => row.id);
  }

  private async resource(id: string, sample: Sample, owned: Owned): Promise<Known> {
    const { creator, nowUs } = owned;
    const { projectId, userId = null, attributes = {}, meters } = sample;
    const facts = JSON.stringify([projectId, userId, attributes]);
    const known = this.known.get(id);
    if (known?.facts === facts && meters.every(({ name }) => known.series.has(name))) return known;
    const metrics = await this.core.change(async (tx) => {
      const spec = {
        user_id: userId,
        project_id: projectId,
        ended_at_us: null,
        attributes: JSON.stringify(attributes),
      };
      const before = await this.rightfulRow(tx, id, { creator, projectId });
      if (before === undefined)
        await this.insert(
          tx,
          id,
          { type: sample.type, original_id: sample.id, creator },
          { ...spec, started_at_us: nowUs },
        );
      else await revise(this.core, tx, before, { ...changing(before), ...spec });
      return await this.metrics(tx, id, { meters, creator });
    });
    const fresh = { facts, ...metrics };
    this.known.set(id, fresh);
    return fresh;
  }

  private async rightfulRow(
    tx: Tx,
    id: string,
    claim: Ownership,
  ): Promise<ResourceRow | undefined> {
    const row = await presentResource(tx, id);
    if (row === undefined || (await isRecorderOwned(tx, row, claim))) return row;
    const movedTo = await moveResourceAside(tx, row, claim);
    this.core.log.warn(
      { resource: id, movedTo, creatorProject: row.creator_project_id },
      'moved a user resource whose ID the cloud needs for its own metrics',
    );
    return undefined;
  }

  private async insert(
    tx: Tx,
    id: string,
    { creator, ...own }: Pick<ResourceRow, 'type' | 'original_id'> & Pick<Owned, 'creator'>,
    facts: ReturnType<typeof changing>,
  ): Promise<void> {
    await insertRows(tx, 'metering_resource', {
      id,
      revision: 0,
      ...own,
      ...facts,
      creator_user_id: creator.userId,
      creator_project_id: creator.projectId,
      revision_start_us: facts.started_at_us,
      revision_end_us: null,
    });
  }

  private async metrics(
    tx: Tx,
    resourceId: string,
    { meters, creator }: { readonly meters: readonly Meter[]; readonly creator: Creator },
  ): Promise<Omit<Known, 'facts'>> {
    const rows = await tx
      .selectFrom('metering_metric')
      .select(['name', 'series', 'series_group'])
      .where('resource_id', '=', resourceId)
      .where('creator_project_id', '=', creator.projectId)
      .whereRef('series_group', '<>', 'id')
      .execute();
    // Never reuses a deleted resource's group, whose measures may be queued for deletion.
    const group = rows[0]?.series_group ?? this.core.newId();
    const series = new Map(
      rows
        .filter((row) => row.series_group === group)
        .map((row) => [row.name ?? '', Number(row.series)]),
    );
    let next = [...series.values()].reduce((last, one) => Math.max(last, one), -1) + 1;
    for (const { name, unit } of meters) {
      if (series.has(name)) continue;
      // A metric that a user created under this name keeps its ID and its measures.
      await tx
        .updateTable('metering_metric')
        .set({ resource_id: null })
        .where('resource_id', '=', resourceId)
        .where('name', '=', name)
        .execute();
      await insertMetric(this.core, tx, creator, {
        name,
        unit,
        policy: policyName,
        resourceId,
        shared: { group, series: next },
      });
      series.set(name, next++);
    }
    return { group, series };
  }
}

const ownResources = (db: Db | Tx, type: string) =>
  db
    .selectFrom('metering_resource')
    .select('id')
    .where('revision', '=', 0)
    .where('type', '=', type)
    .where('creator_user_id', '=', builtInCreator.userId)
    .where('creator_project_id', '=', builtInCreator.projectId);

const changing = (row: ResourceRow) => ({
  started_at_us: row.started_at_us,
  ended_at_us: row.ended_at_us,
  user_id: row.user_id,
  project_id: row.project_id,
  attributes: row.attributes,
});
