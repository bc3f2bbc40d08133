/** The administrators' tasks API: past imports, and the task-based import of older clients. */
import type { Static } from 'typebox';
import Type from 'typebox';
import { isoSeconds } from '#common';
import { type Route, readPage } from '#core/api';
import { findRow } from '#core/state';
import {
  callerOf,
  type ImageCaller,
  parameter,
  projectOf,
  type Request,
  route,
} from '../caller.ts';
import { objectAt } from '../content/user-objects.ts';
import { checkUri } from '../content/web-download.ts';
import type { ImageCore } from '../core.ts';
import { conflict, imageFailure, invalid, missing } from '../failures.ts';
import { columnsOf, insertImage, writeParts } from '../images/changing.ts';
import { reserve } from '../images/quotas.ts';
import { baseNames, checkImage, isReservedProperty, readOnlyNames } from '../images/schema.ts';
import { limitOf, pageLinks, unknownMarker } from '../paging.ts';
import type { TaskRow } from '../tables.ts';
import { startTask } from '../tasks/task-rows.ts';

export function taskView(row: TaskRow) {
  return {
    id: row.id,
    type: row.type,
    status: row.status,
    owner: row.owner,
    input: JSON.parse(row.input) as unknown,
    result: row.result === null ? null : (JSON.parse(row.result) as unknown),
    message: row.message,
    image_id: row.image_id,
    user_id: row.user_id,
    request_id: row.request_id,
    created_at: isoSeconds(row.created_at_us),
    updated_at: isoSeconds(row.updated_at_us),
    ...(row.expires_at_us === null ? {} : { expires_at: isoSeconds(row.expires_at_us) }),
    self: `/v2/tasks/${row.id}`,
    schema: '/v2/schemas/task',
  };
}

const taskBody = Type.Object({
  type: Type.String({ maxLength: 64 }),
  input: Type.Object(
    {
      import_from: Type.Optional(Type.String()),
      import_from_format: Type.Optional(Type.String({ maxLength: 255 })),
      image_properties: Type.Optional(Type.Object({}, { additionalProperties: true })),
    },
    { additionalProperties: true },
  ),
});

export function taskRoutes(core: ImageCore): Route<ImageCaller>[] {
  return [
    route.get('/v2/tasks', {
      policy: 'tasks_api_access',
      handle: (request) => listTasks(core, request),
    }),
    route.post('/v2/tasks', {
      policy: 'tasks_api_access',
      body: taskBody,
      handle: async (request) => {
        const row = await createTask(core, request, request.body);
        return { status: 201, body: taskView(row), headers: { Location: `/v2/tasks/${row.id}` } };
      },
    }),
    route.get('/v2/tasks/:task_id', {
      policy: 'tasks_api_access',
      handle: async (request) => {
        const id = parameter(request, 'task_id');
        const row = await findRow(core.db, 'image_task', { id });
        if (row === undefined)
          throw missing(`Failed to find task ${id.slice(0, 64)} to get task info.`);
        return { body: taskView(row) };
      },
    }),
    route.delete('/v2/tasks/:task_id', {
      policy: 'tasks_api_access',
      handle: () => {
        throw imageFailure('method-not-allowed');
      },
    }),
  ];
}

async function listTasks(core: ImageCore, request: Request) {
  const { query } = request;
  let selection = core.db.selectFrom('image_task').selectAll();
  for (const name of ['status', 'type', 'owner'] as const) {
    const value = query.get(name);
    if (value !== null) selection = selection.where(name, '=', value as never);
  }
  const direction = query.get('sort_dir') === 'asc' ? 'asc' : 'desc';
  const { rows, next } = await readPage(selection, {
    query,
    order: ['created_at_us', 'id'].map((column) => [column, direction]),
    limit: limitOf(core, query),
    markerAmong: core.db.selectFrom('image_task'),
    unknownMarker,
  });
  // A listing omits the fields that may be long.
  const tasks = rows.map(taskView).map(({ input, result, message, ...rest }) => rest);
  return { body: { tasks, ...pageLinks('tasks', new URLSearchParams(), next) } };
}

/** An `import` task creates the image and downloads its data. */
async function createTask(
  core: ImageCore,
  request: Request,
  body: Static<typeof taskBody>,
): Promise<TaskRow> {
  const { type, input } = body;
  if (type !== 'import')
    throw invalid(`Invalid task type: ${type.slice(0, 64)}. Supported: import`);
  for (const name of ['import_from', 'import_from_format', 'image_properties'] as const)
    if (input[name] === undefined) throw invalid(`Input does not contain '${name}' field`);
  const from = input.import_from ?? '';
  const object = await objectAt(core, request, from);
  const uri = object === undefined ? checkUri(core.settings, from).href : from;
  const properties: Record<string, unknown> = { ...input.image_properties };
  for (const name of Object.keys(properties))
    if (readOnlyNames.has(name) || isReservedProperty(name))
      throw conflict(`Attribute '${name}' is reserved.`);
  const document = {
    disk_format: input.import_from_format,
    container_format: 'bare',
    ...properties,
  };
  checkImage(document);
  const owner = projectOf(request);
  return await core.change(async (tx) => {
    const id = core.newId();
    await reserve(core, tx, { id, owner }, { count_total: 1 });
    await insertImage(core, tx, id, { ...columnsOf(document), owner });
    const extra = Object.entries(properties).filter(([name]) => !baseNames.has(name));
    await writeParts(tx, id, {
      tags: [],
      properties: new Map(extra.map(([name, value]) => [name, String(value)])),
    });
    return await startTask(core, tx, {
      type: 'import',
      owner,
      imageId: id,
      userId: callerOf(request).userId,
      requestId: request.requestId,
      input,
      source: { method: 'web-download', uri, ...(object === undefined ? {} : { object }) },
    });
  });
}
