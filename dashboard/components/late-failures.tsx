/**
 * Operations that failed after their request was accepted. Until it is dismissed, a failure is
 * shown on every page of the browser that sent the request, on its resource's page, and to its user
 * on the list of such resources.
 */

import { useEffect, useRef } from 'preact/hooks';
import { failedOperations, type Operation, requested } from '../api/operations.ts';
import { currentSession } from '../api/session.ts';
import { formatDateTime, w } from '../i18n/index.ts';
import { failureText } from '../i18n/problem-text.ts';
import { useCollection } from '../live/collection.ts';
import { rememberedIds } from '../live/remembered.ts';
import { currentLocation } from '../routes.ts';
import { Button } from './button.tsx';
import { OperationName, OperationState } from './operation.tsx';

const dismissed = rememberedIds('dismissed');

const shownMax = 3;

const lists: Readonly<Record<string, string>> = {
  volume: 'volumes',
  snapshot: 'volumes',
  backup: 'volumes',
  server: 'servers',
  image: 'images',
  stack: 'stacks',
  order: 'secrets',
};

/** The resource's own page already gives the cause of these failures. */
const explained = ['server.create', 'stack.converge'];

function belongsHere(operation: Operation): boolean {
  const { path } = currentLocation.value;
  if (path.at(-1) === operation.resource_id) return !explained.includes(operation.workflow);
  const isOwn = operation.user_id === currentSession.value?.user.id;
  const isList = path.length === 1 && path[0] === lists[operation.resource_type ?? ''];
  return requested.has(operation.request_id) || (isOwn && isList);
}

export function LateFailures() {
  const all = (useCollection(failedOperations) ?? []).filter(
    (operation) => !dismissed.has(operation.id) && belongsHere(operation),
  );
  if (all.length === 0) return null;
  const dismissAll = () => {
    for (const { id } of all) dismissed.add(id);
  };
  return (
    <div class="stack">
      {all.slice(0, shownMax).map((operation) => (
        <LateFailure key={operation.id} operation={operation} />
      ))}
      {all.length > shownMax && (
        <div class="actions">
          <a href="/activity">{w.home.more(all.length - shownMax)}</a>
          <Button do={dismissAll}>{w.activity.dismissAll}</Button>
        </div>
      )}
    </div>
  );
}

function LateFailure({ operation }: { readonly operation: Operation }) {
  const { id, error, created_at, request_id } = operation;
  const element = useRef<HTMLDivElement>(null);
  // The user may have clicked far down the page.
  useEffect(() => {
    if (requested.has(request_id)) element.current?.scrollIntoView({ block: 'nearest' });
  }, []);
  return (
    <div ref={element} class="problem failure" role="alert">
      <div>
        <p>
          <strong>
            <OperationName of={operation} />
          </strong>{' '}
          <OperationState of={operation} />
        </p>
        <p>{error && failureText(error)}</p>
        <small>
          {formatDateTime(created_at)}
          {request_id && ` · ${w.requestId(request_id)}`}
        </small>
      </div>
      <Button do={() => dismissed.add(id)}>{w.home.hide}</Button>
    </div>
  );
}
