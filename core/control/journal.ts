/** Routes of events and of the audit trail. */
import { type Caller, type Route, routesFor } from '#core/api';
import type { AuditRecord, AuditTrail, CloudEvent, Events } from '#core/journal';
import { limitIn, scopeOf, timeIn, timeOf } from './views.ts';

const route = routesFor<Caller>();

const pageUsual = 100;
const pageMax = 1_000;

export function eventView(event: CloudEvent) {
  return {
    id: event.id,
    cursor: event.cursor,
    type: event.type,
    at: timeOf(event.atUs),
    resource_type: event.resource?.type ?? null,
    resource_id: event.resource?.id ?? null,
    project_id: event.projectId ?? null,
    user_id: event.userId ?? null,
    request_id: event.requestId ?? null,
    payload: event.payload,
  };
}

export function auditView(record: AuditRecord & { readonly id: string }) {
  return {
    id: record.id,
    at: timeOf(record.atUs),
    service: record.service,
    action: record.action,
    method: record.method,
    path: record.path,
    status: record.status,
    user_id: record.userId ?? null,
    project_id: record.projectId ?? null,
    address: record.from,
    request_id: record.requestId,
    global_request_id: record.globalRequestId ?? null,
    description: record.description ?? `${record.method} ${record.path}`,
    user_name: record.userName ?? null,
    project_name: record.projectName ?? null,
    resource_type: record.resourceType ?? null,
    resource_id: record.resourceId ?? null,
    resource_name: record.resourceName ?? null,
    details: record.details ?? {},
  };
}

export function journalRoutes(events: Events, audit: AuditTrail): Route<Caller>[] {
  return [
    route.get('/v1/events', {
      policy: 'event:list',
      handle: async ({ query, ...request }) => {
        const listed = await events.list({
          projectId: scopeOf({ query, ...request }, 'event:list_all'),
          after: query.get('marker') ?? undefined,
          type: query.get('type') ?? undefined,
          resourceId: query.get('resource_id') ?? undefined,
          limit: limitIn(query, pageUsual, pageMax),
        });
        const cursor = listed.at(-1)?.cursor ?? query.get('marker') ?? (await events.end());
        return { body: { events: listed.map(eventView), cursor } };
      },
    }),
    route.get('/v1/audit', {
      policy: 'audit:list',
      handle: async ({ query }) => {
        const text = (name: string) => query.get(name) ?? undefined;
        const failed = query.get('failed');
        const records = await audit.list({
          userId: text('user_id'),
          projectId: text('project_id'),
          user: text('user'),
          project: text('project'),
          resource: text('resource'),
          service: text('service'),
          action: text('action'),
          address: text('address'),
          requestId: text('request_id'),
          failed: failed === null ? undefined : /^(1|true|yes)$/i.test(failed),
          sinceUs: timeIn(query, 'since'),
          untilUs: timeIn(query, 'until'),
          marker: text('marker'),
          limit: limitIn(query, pageUsual, pageMax),
        });
        return { body: { audit: records.map(auditView) } };
      },
    }),
  ];
}
