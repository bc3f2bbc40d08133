/** The size of a bucket and, where metering runs, its history and traffic. */

import type { BucketInfo } from '../../api/buckets/buckets.ts';
import { isStorageOnly } from '../../api/session.ts';
import { bucketMetricsOf, type SpanName } from '../../api/usage/measures.ts';
import { type ChartData, Metrics } from '../../components/chart.tsx';
import { Tile } from '../../components/layout.tsx';
import { integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { BucketProps } from './access.tsx';

export function BucketMetrics({ bucket, info }: BucketProps & { readonly info: BucketInfo }) {
  const load = async (span: SpanName): Promise<readonly ChartData[]> => {
    const found = await bucketMetricsOf(bucket, span);
    return [
      { title: w.size, series: { [w.size]: found.bytes }, format: size },
      { title: w.objects, series: { [w.objects]: found.objects }, format: integer },
      {
        title: p.buckets.requests,
        series: { [p.buckets.requests]: found.requests },
        format: integer,
      },
      {
        title: p.buckets.traffic,
        series: {
          [p.server.flows.arriving]: found.incoming,
          [p.server.flows.leaving]: found.outgoing,
        },
        format: size,
      },
    ];
  };
  return (
    <>
      <div class="tiles">
        <Tile label={p.buckets.totalSize} icon="bucket" value={size(info.bytes)} />
        <Tile label={w.objects} icon="file" value={info.count} />
        <Tile
          label={p.buckets.quota}
          icon="usage"
          value={
            [
              info.quotaBytes !== undefined && size(info.quotaBytes),
              info.quotaCount !== undefined && p.buckets.files(info.quotaCount),
            ]
              .filter(Boolean)
              .join(', ') || w.none
          }
        />
      </div>
      {isStorageOnly() ? (
        <p class="muted">{p.buckets.noMetering}</p>
      ) : (
        <Metrics id={bucket} load={load} />
      )}
    </>
  );
}
