/** For operators: whether all is well with the cloud, in one line. */
import { health } from '../../api/cloud.ts';
import { State } from '../../components/state.tsx';
import { w } from '../../i18n/index.ts';
import { usePolled } from '../../live/use-polled.ts';

export function HealthLine() {
  const cloud = usePolled(health)?.[0];
  if (cloud === undefined) return null;
  return (
    <a href="/health">
      <State
        word={cloud.healthy ? w.health.healthy : (cloud.problems[0] ?? w.health.unhealthy)}
        kind={cloud.healthy ? 'good' : 'bad'}
      />
    </a>
  );
}
