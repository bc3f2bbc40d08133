/** Copying, moving and deleting many objects, as tasks of the server. */

import Type from 'typebox';
import { type Caller, closedObject, type Route, routesFor } from '#core/api';
import { bucketOf } from './buckets.ts';
import { selectedMax, taskAction, taskTarget } from './calls/storage-call-table.ts';
import type { OperatorCall } from './cloud/operator-calls.ts';

const route = routesFor<Caller>();
const Selected = closedObject({
  key: Type.String({ maxLength: 1_024 }),
  is_folder: Type.Optional(Type.Boolean()),
  version_id: Type.Optional(Type.String({ minLength: 1, maxLength: 1_024 })),
  etag: Type.Optional(Type.String({ minLength: 1, maxLength: 128 })),
});

export const objectTaskRoutes = (call: OperatorCall): Route<Caller>[] => [
  route.post('/v1/buckets/:name/tasks', {
    policy: 'object_task:change',
    body: closedObject({
      action: taskAction,
      selection: Type.Optional(Type.Array(Selected, { maxItems: selectedMax })),
      target: Type.Optional(closedObject(taskTarget.properties)),
      age_ms: Type.Optional(Type.Integer({ minimum: 0, maximum: 1e12 })),
    }),
    handle: async (request) => {
      const { selection = [], age_ms: ageMs = 0, ...order } = request.body;
      const task = await call('bucket-task-start', {
        ...{ ...bucketOf(request), ...order, ageMs },
        selection: selection.map(({ is_folder: isFolder, version_id: versionId, ...entry }) => ({
          ...entry,
          ...(isFolder && { isFolder }),
          ...(versionId !== undefined && { versionId }),
        })),
      });
      return { status: 202, body: { task } };
    },
  }),
  route.get('/v1/object-tasks', {
    policy: 'object_task:list',
    handle: async (request) => {
      const { requester } = bucketOf(request);
      return { body: { tasks: await call('bucket-task-list', { requester }) } };
    },
  }),
  route.put('/v1/object-tasks/:id/stop', {
    policy: 'object_task:change',
    handle: async (request) => {
      const args = { requester: bucketOf(request).requester, id: request.params.id };
      return { status: 202, body: { task: await call('bucket-task-stop', args) } };
    },
  }),
  route.delete('/v1/object-tasks/:id', {
    policy: 'object_task:change',
    handle: async (request) => {
      const { requester } = bucketOf(request);
      await call('bucket-task-delete', { requester, id: request.params.id });
      return { status: 204 };
    },
  }),
];
