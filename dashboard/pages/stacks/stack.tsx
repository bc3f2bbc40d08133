/** One stack: what it is made of, what it gives, and what has happened to it. */
import {
  findStack,
  resourcesOf,
  type Stack,
  type StackRef,
  type WholeStack,
} from '../../api/stacks.ts';
import { LoadProblem } from '../../components/problem.tsx';
import { when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { go, place } from '../../routes.ts';
import { ChangeStack } from './change-stack.tsx';
import { Events } from './events.tsx';
import { Graph } from './graph.tsx';
import { StackActions } from './stack-actions.tsx';
import { StackState } from './stack-state.tsx';
import { Outputs, Values } from './values.tsx';

export function StackPage({ name, id }: StackRef) {
  const found = useOwn(
    () => new Collection<WholeStack>(async () => [await findStack({ name, id })]),
    id,
  );
  const parts = useOwn(() => new Collection(() => resourcesOf({ name, id })), id);
  const stack = useCollection(found)?.[0];
  const resources = useCollection(parts);
  if (found.problem.value?.status === 404)
    return (
      <p class="empty">
        {p.stacks.notThere} <a href="/stacks">{p.stacks.title}</a>
      </p>
    );
  if (stack === undefined) return <LoadProblem of={found} />;
  return (
    <>
      <p class="path">
        <a href="/stacks">{p.stacks.title}</a>
      </p>
      <div class="title">
        <h1 title={name}>
          <bdi>{name}</bdi>
        </h1>
        <StackState status={stack.status} />
      </div>
      <LoadProblem of={found} />
      <Failure stack={stack} />
      <StackActions stack={stack} resources={resources ?? []} />
      <dl class="facts">
        {stack.description !== '' && <dt>{p.stacks.description}</dt>}
        {stack.description !== '' && <dd>{stack.description}</dd>}
        <dt>{p.server.created}</dt>
        <dd>{when(stack.created)}</dd>
      </dl>
      <LoadProblem of={parts} />
      {resources !== undefined && <Graph resources={resources} />}
      <div class="sections below">
        <Outputs of={stack.outputs} />
        <Values of={stack.parameters} />
        <Events of={stack} />
      </div>
      {place.value.query.has('change') && (
        <ChangeStack stack={stack} close={() => go(location.pathname)} />
      )}
    </>
  );
}

const Failure = ({ stack: { status, reason } }: { readonly stack: Stack }) =>
  status.endsWith('FAILED') ? (
    <div class="problem" role="alert">
      <p>
        <strong>{p.server.failed}</strong> {reason}
      </p>
      <p>{p.stacks.wayOn}</p>
    </div>
  ) : null;
