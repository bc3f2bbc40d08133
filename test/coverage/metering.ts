/** API coverage of Gnocchi v1. */

import type { MeteringCaller } from '../../cloud/metering/caller.ts';
import type { Route } from '../../core/api/index.ts';

const notes: Readonly<Record<string, string>> = {
  'POST /v1/aggregates': '501 for `use_history`',
  'POST /v1/archive_policy':
    '`back_window` is stored but not needed: late measures are always accepted',
  'GET /v1/status': 'the backlog is always empty: measures are processed when received',
  'POST /prometheus/api/v1/write':
    'native histograms are refused with 400 (the other samples are stored), remote write 2.0 with 415',
};

const refused = new Set(['POST /v1/search/metric', 'POST /v1/influxdb/write']);

export function meteringRows(routes: readonly Route<MeteringCaller>[]): string[][] {
  return routes
    .filter(({ path }) => !path.includes('//'))
    .map(({ method, path, policy }) => {
      const operation = `${method} ${path}`;
      const note = notes[operation];
      return refused.has(operation)
        ? [`\`${operation}\``, 'refused', '501']
        : [
            `\`${operation}\``,
            'works',
            note === undefined ? `\`${policy}\`` : `\`${policy}\`; ${note}`,
          ];
    })
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
