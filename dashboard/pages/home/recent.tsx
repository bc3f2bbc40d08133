/** What the cloud is doing for this project, and what it has done last. */
import { isUnderWay, latest } from '../../api/operations.ts';
import { OperationName, OperationState } from '../../components/operation.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w, when } from '../../i18n/index.ts';
import { useCollection } from '../../live/collection.ts';

export function RecentActivity() {
  const all = useCollection(latest);
  return (
    <section>
      <h2>{w.home.now}</h2>
      <LoadProblem of={latest} />
      {all?.length === 0 && <p class="empty">{w.activity.empty}</p>}
      <ul class="rows">
        {all?.map((operation) => (
          <li key={operation.id}>
            <span>
              <OperationName of={operation} />{' '}
              {!isUnderWay(operation) && <small class="time">{when(operation.created_at)}</small>}
            </span>
            <OperationState of={operation} />
          </li>
        ))}
      </ul>
    </section>
  );
}
