/** The page of one stack. */

import {
  eventsOf,
  findStack,
  resourcesOf,
  type Stack,
  type StackEvent,
  type StackRef,
} from '../../api/stacks.ts';
import { ActionButtons } from '../../components/actions.tsx';
import { Copyable } from '../../components/copy.tsx';
import { QueryDialog } from '../../components/dialog.tsx';
import {
  Card,
  DetailList,
  isMissing,
  Page,
  PendingPage,
  Section,
} from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table, textColumn, timeColumn } from '../../components/table.tsx';
import { formatDateTime, moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded, usePaged } from '../../live/use-loaded.ts';
import { ChangeStack } from './change-stack.tsx';
import { Graph } from './graph.tsx';
import { stackActions } from './stack-actions.tsx';
import { StackState } from './stack-state.tsx';
import { Outputs, Values } from './values.tsx';

export function StackPage(ref: StackRef) {
  const [stack, source] = useLoaded(ref.id, () => findStack(ref));
  const [resources, resourceSource] = useLoaded(ref.id, () => resourcesOf(ref));
  const events = usePaged<StackEvent>(ref.id, (page) => eventsOf(ref, page));
  const parent = [w.nav.stacks, '/stacks'] as const;
  if (stack === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  return (
    <Page
      title={stack.name}
      parents={[parent]}
      status={<StackState status={stack.status} />}
      actions={<ActionButtons of={stackActions(stack)} />}
    >
      <LoadProblem of={source} />
      <Failure stack={stack} />
      <Card title={p.stacks.resources}>
        <LoadProblem of={resourceSource} />
        {resources && <Graph resources={resources} />}
      </Card>
      <div class="columns">
        <Card title={w.details}>
          <DetailList
            of={{
              ID: <Copyable text={stack.id} />,
              [p.stacks.description]: stack.description,
              [w.created]: formatDateTime(stack.created),
            }}
          />
        </Card>
        <Outputs of={stack.outputs} />
        <Values of={stack.parameters} />
      </div>
      <Section title={p.stacks.events}>
        <Table<StackEvent>
          {...events}
          columns={[
            textColumn(p.usage.what, (row) => row.resource_name),
            {
              title: w.status,
              kind: 'long',
              cell: (row) => (
                <>
                  <StackState status={row.resource_status} />{' '}
                  {row.resource_status.endsWith('FAILED') && (
                    <small>{row.resource_status_reason}</small>
                  )}
                </>
              ),
            },
            timeColumn(w.activity.begun, (row) => row.event_time, moment),
          ]}
        />
      </Section>
      <QueryDialog param="change">
        <ChangeStack stack={stack} />
      </QueryDialog>
    </Page>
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
