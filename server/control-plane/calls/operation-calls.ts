import { Failure } from '#common';
import { parseDate } from '#common/input/times';
import { auditView, eventView, operationView, timeOf } from '#core/control';
import type { CallArguments, Handlers } from '#core/control/calls/call-table';
import type { ControlCore } from '../core.ts';

const limitDefault = 100;

export function operationCalls(
  core: Pick<ControlCore, 'operations' | 'events' | 'audit'>,
): Handlers<'operation-' | 'event-' | 'audit-'> {
  const { operations, events, audit } = core;
  return {
    'operation-list': async ({ state, workflow, resource, limit = limitDefault }) => {
      const query = new URLSearchParams({ limit: String(limit) });
      if (state !== undefined) query.set('state', state);
      if (workflow !== undefined) query.set('workflow', workflow);
      if (resource !== undefined) query.set('resource_id', resource);
      const page = await operations.list(query, { projectId: undefined });
      return page.rows.map(operationView);
    },
    'operation-show': async ({ id }) => {
      const operation = await operations.find(id);
      if (operation === undefined)
        throw new Failure(
          'missing',
          'no-such-operation',
          `There is no operation ${id}. List the operations with pileus operation list`,
        );
      const steps = await operations.steps(id);
      return {
        ...operationView(operation),
        steps: steps.map((step) => ({
          number: step.number + 1,
          name: step.name,
          state: step.state,
          attempts: step.attempts,
          started_at: timeOf(step.started_at_us),
          ended_at: timeOf(step.ended_at_us ?? undefined),
        })),
      };
    },
    'operation-cancel': async (args) => operationView(await operations.cancel(args.id)),
    'event-list': async ({ after, type, limit = limitDefault }) => {
      const page = await events.list({ after, type, limit });
      const cursor = page.at(-1)?.cursor ?? after ?? (await events.end());
      return { events: page.map(eventView), cursor };
    },
    'event-end': async () => ({ cursor: await events.end() }),
    'audit-list': async (query) => (await audit.list(filterOf(query))).map(auditView),
    'audit-feed-list': async ({ after, ...query }) => {
      const { records, cursor } = await audit.follow(after, filterOf(query));
      return { records: records.map((one) => ({ ...auditView(one), cursor: one.seq })), cursor };
    },
  };
}

function filterOf(query: CallArguments<'audit-list'>) {
  const { user, project, resource, service, action, failed, since, limit = limitDefault } = query;
  const sinceUs = since === undefined ? undefined : parseDate(since) * 1000;
  return { user, project, resource, service, action, failed, sinceUs, limit };
}
