/** Replaces the whole dashboard when it is loaded while the cluster has no controller. */
import { health } from '../../api/cloud.ts';
import { Card } from '../../components/layout.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';
import { usePolled } from '../../live/use-polled.ts';
import { ManualLink } from '../manual-link.tsx';
import { Incident } from './incident.tsx';
import { StatusText } from './status-text.tsx';

export function Outage({ cause }: { readonly cause: string }) {
  const isOperator = usePolled(health) !== undefined;
  return (
    <main class="entrance broad">
      <h1 class="brand">{w.product}</h1>
      <Card title={p.cluster.controlPlaneDown}>
        <p>
          <StatusText of={cause} />
        </p>
        <p class="muted">{p.cluster.continues}</p>
      </Card>
      {isOperator && <Incident />}
      <ManualLink />
    </main>
  );
}
