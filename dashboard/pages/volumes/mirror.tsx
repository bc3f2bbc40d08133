/** The state of a volume's mirror in another region. */
import { mirrorsOf } from '../../api/cluster/regions.ts';
import type { Volume } from '../../api/volumes/volumes.ts';
import { Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import { p } from '../../i18n/pages.ts';
import type { Loading } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { Copies } from '../cluster/copies.tsx';

export function Mirror({
  volume,
  volumeSource,
}: {
  readonly volume: Volume;
  readonly volumeSource: Loading;
}) {
  const { id, status, replication_status } = volume;
  const [copies = [], source] = useLoaded(id, () => mirrorsOf(id));
  // Neither the lag nor `replication_status` causes an event.
  usePolling(source);
  usePolling(volumeSource);
  return (
    <Section title={p.buckets.tabs.replication}>
      <p>
        <KnownState of={replication_status ?? ''} words={p.replication.mirrorStates} />{' '}
        {copies.length > 0
          ? p.replication.isPrimary
          : status === 'maintenance' && p.replication.isMirror}
      </p>
      <LoadProblem of={source} />
      {copies.length > 0 && <Copies copies={copies} />}
    </Section>
  );
}
