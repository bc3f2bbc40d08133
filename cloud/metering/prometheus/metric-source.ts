/** Reads the metrics and resources that a query's caller may see from the database. */
import { creatorOf, type ReadRequest } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { allowedBy } from '../resources/list-resources.ts';
import type { MetricSource } from './find.ts';
import { labelledType } from './labelled.ts';

/** `written` includes the series of remote write. */
export function metricSource(
  core: MeteringCore,
  request: ReadRequest,
  written = true,
): MetricSource {
  const reader = creatorOf(request).projectId;
  const visible = core.db
    .selectFrom('metering_resource as resource')
    .where('resource.revision', '=', 0)
    .where(allowedBy(request, 'search resource', 'resource'))
    .$if(!written, (some) => some.where('resource.type', '<>', labelledType));
  const metricsOf = (projectId: string | undefined) =>
    visible
      .innerJoin('metering_metric as metric', 'metric.resource_id', 'resource.id')
      // The caller's own series may have any `project_id` label.
      .$if(projectId !== undefined, (all) =>
        all.where((where) =>
          where.or([
            where('resource.project_id', 'in', [projectId ?? '', reader]),
            where('resource.creator_project_id', 'in', [projectId ?? '', reader]),
          ]),
        ),
      );
  return {
    ...core.measures.source,
    metricNames: async ({ projectId, limit }) => {
      const rows = await metricsOf(projectId)
        .select('metric.name')
        .distinct()
        .limit(limit)
        .execute();
      return rows.flatMap(({ name }) => name ?? []);
    },
    metrics: ({ projectId, limit }, names) =>
      metricsOf(projectId)
        .select(['metric.id', 'metric.name', 'metric.unit', 'metric.resource_id'])
        .select(['metric.series_group', 'metric.series'])
        .$if(names !== undefined, (all) => all.where('metric.name', 'in', names ?? []))
        .limit(limit)
        .execute(),
    resources: (ids) =>
      visible
        .select(['id', 'type', 'project_id', 'creator_project_id', 'original_id', 'attributes'])
        .where('id', 'in', ids)
        .execute(),
  };
}
