/** The name of the scraped machine, for joins with the metrics that have no label `node`. */
import { Gauge, type Metrics } from '#common';
import { version } from '#membership/version';

export function meterNode(name: () => string, metrics: Metrics): void {
  new Gauge({
    name: 'pileus_node_info',
    help: 'Always 1; the labels are the name of this machine and the version that it runs.',
    labelNames: ['node', 'version'],
    registers: [metrics],
    collect() {
      this.reset();
      this.set({ node: name(), version }, 1);
    },
  });
}
