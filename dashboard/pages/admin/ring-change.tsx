/** Progress and controls of the running ring change. */
import { isMoving, ring, steer } from '../../api/cloud.ts';
import { Button } from '../../components/button.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { size, w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usePolled } from '../../live/use-polled.ts';

export function RingChange() {
  const change = usePolled(ring)?.[0];
  if (change === undefined || !isMoving(change))
    return (
      <>
        <LoadProblem of={ring} />
        {typeof change?.ended_at === 'string' && (
          <p>
            <State word={p.cloud.ended(change.state === 'done')} kind="good" />{' '}
            <small>
              {when(change.ended_at)} · {size(change.moved_bytes ?? 0)}
            </small>
          </p>
        )}
      </>
    );
  const { state, moved_bytes: moved = 0, planned_bytes: planned = 0, waits_for: waits } = change;
  return (
    <section class="card">
      <h2>{p.cloud.moving}</h2>
      <p>{w.home.of(size(moved), size(planned))}</p>
      <progress max={planned || 1} value={moved} aria-label={p.cloud.moving} />
      {waits !== undefined && waits.length > 0 && <p>{p.cloud.waits(waits.join(', '))}</p>}
      {typeof change.last_error === 'string' && <p class="problem">{change.last_error}</p>}
      <div class="actions">
        {state === 'running' && <Button do={() => steer('pause')}>{p.cloud.pause}</Button>}
        {state === 'paused' && <Button do={() => steer('resume')}>{p.cloud.resume}</Button>}
        {state !== 'undoing' && (
          <Button kind="danger" do={() => steer('undo')}>
            {p.cloud.undo}
          </Button>
        )}
      </div>
    </section>
  );
}
