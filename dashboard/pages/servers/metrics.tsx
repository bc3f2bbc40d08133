/** CPU, memory, network and disk metrics of a server. */

import { loadOf, type SpanName } from '../../api/usage/measures.ts';
import { type ChartData, Metrics } from '../../components/chart.tsx';
import { amount, size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

const rate = (bytes: number): string => `${size(bytes)}/s`;

export function ServerMetrics({ id }: { readonly id: string }) {
  const load = async (span: SpanName): Promise<readonly ChartData[]> => {
    const found = await loadOf(id, span);
    const { arriving, leaving, read, written } = p.server.flows;
    return [
      {
        title: p.server.processor,
        series: { [p.server.processor]: found.processor },
        format: (percent) => `${amount(percent)} %`,
      },
      { title: p.server.memory, series: { [p.server.memory]: found.memory }, format: size },
      {
        title: p.server.network,
        series: { [arriving]: found.arriving, [leaving]: found.leaving },
        format: rate,
      },
      {
        title: p.server.diskIo,
        series: { [read]: found.read, [written]: found.written },
        format: rate,
      },
    ];
  };
  return <Metrics id={id} load={load} />;
}
