/** A progress bar while data loads, or the error with a retry button. */

import { w } from '../i18n/index.ts';
import type { Loading } from '../live/collection.ts';
import { Button } from './button.tsx';
import { textOf } from './toasts.tsx';

export function LoadProblem({ of }: { readonly of: Loading }) {
  const problem = of.problem.value;
  if (problem === undefined) return of.items.value === undefined ? <Waiting /> : null;
  return (
    <p class="problem" role="alert">
      {textOf(problem)}{' '}
      {problem.requestId !== undefined && <small>{w.requestId(problem.requestId)}</small>}{' '}
      <Button needs="nothing" do={() => of.refresh()}>
        {w.tryAgain}
      </Button>
    </p>
  );
}

const Waiting = () => <div class="waiting" aria-hidden="true" />;
