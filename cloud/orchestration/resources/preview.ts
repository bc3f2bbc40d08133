/** A stack as it would be, with all that is within it, before anything is made. */
import type { Route } from '#cloud/api';
import { isFailure } from '#common';
import { callerOf, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { type Content, definitionOf } from '../stacks/content.ts';
import { fetched } from '../stacks/fetched.ts';
import { projectOf } from '../stacks/find.ts';
import { nameFrom, StackBody, type StackRequest, termsFrom } from '../stacks/request.ts';
import { contentFrom } from '../stacks/request-content.ts';
import { validateStack } from '../stacks/validate.ts';
import type { StackRow } from '../tables.ts';
import type { ResourceDefinition, ResourceScope, StackDefinition } from '../template/definition.ts';
import { readTemplate } from '../template/template.ts';
import { at, type Value } from '../template/value.ts';
import { contentWithin } from '../things/nested.ts';
import { foresee } from '../things/properties.ts';
import { typeOf } from '../things/types.ts';
import type { NestedStack } from '../types/type.ts';
import { stackDetail } from '../views.ts';

export const previewRoute = (core: StackCore): Route<StackCaller> =>
  route({
    ...{ method: 'POST', path: '/stacks/preview', policy: 'stacks:preview', body: StackBody },
    isQuestion: true,
    handle: (request) => preview(core, request),
  });

/** As if it were there, with an id that says that it is not. */
async function preview(core: StackCore, request: Request<StackRequest>) {
  const caller = callerOf(request);
  const content = contentFrom(await fetched(core, request));
  const { timeoutMins, rollback, tags } = termsFrom(request.body);
  const now = core.nowUs();
  const stack: StackRow = {
    ...{ id: 'None', name: nameFrom(request.body), project_id: projectOf(request) },
    ...{ user_id: caller.userId, user_name: caller.userName, delegation: '', secret: '' },
    ...{ parent_id: null, parent_resource: null, depth: 0, wanted: 1, settled: 0 },
    ...{ committed: 0, has_leftovers: 0, inherited_author: null },
    ...{ action: 'CREATE', failure: null, cause: null, operation_id: null },
    ...{ rollback: rollback === true ? 1 : 0, timeout_mins: timeoutMins ?? null },
    tags_json: JSON.stringify(tags ?? []),
    ...{ created_at_us: now, updated_at_us: null, deleted_at_us: null, begun_at_us: now },
  };
  const definition = definitionOf(core, stack, content);
  await validateStack(core, caller.token, definition, content);
  const {
    stack_status: _,
    stack_status_reason: _reason,
    ...detail
  } = stackDetail(request, { stack, definition });
  const place = { core, name: stack.name, projectId: stack.project_id, depth: 0 };
  return { body: { stack: { ...detail, resources: resourcesOf(place, definition, content) } } };
}

interface Place {
  readonly core: StackCore;
  readonly name: string;
  readonly projectId: string;
  readonly depth: number;
  readonly parent?: string;
}

/** A stack within is the list of its resources. */
function resourcesOf(place: Place, definition: StackDefinition, content: Content): unknown[] {
  const all = [...definition.resources.values()];
  return all.map((one) => {
    const type = typeOf(one, content.files);
    // What exists already needs no properties.
    const isThere = one.externalId !== null;
    const properties = isThere ? {} : foresee(definition, type, one).properties;
    const within = isThere ? undefined : withinOf(place, definition, one, content);
    if (within !== undefined) return within;
    const { name, projectId: tenant, parent } = place;
    const identity = { stack_name: name, stack_id: 'None', tenant };
    return {
      ...{ resource_name: one.name, resource_type: one.type, stack_name: name, properties },
      ...{ resource_action: 'INIT', resource_status: 'COMPLETE', resource_status_reason: '' },
      ...{ physical_resource_id: '', description: one.description, metadata: one.metadata },
      ...{ creation_time: null, updated_time: null },
      attributes: Object.fromEntries(Object.keys(type.attributes).map((key) => [key, null])),
      required_by: all.filter(({ requires }) => requires.has(one.name)).map((other) => other.name),
      resource_identity: { ...identity, path: `/resources/${one.name}` },
      stack_identity: { ...identity, path: '' },
      ...(parent === undefined ? {} : { parent_resource: parent }),
    };
  });
}

/** Others are called by their names as long as they are not there. */
const byName: ResourceScope = { reference: (name) => name, attribute: () => null };

/** Undefined for what is no stack, and where too little is known to say what it will have. */
function withinOf(
  { core, name, projectId, depth }: Place,
  definition: StackDefinition,
  resource: ResourceDefinition,
  content: Content,
): unknown[] | undefined {
  const type = typeOf(resource, content.files);
  if (type.within === undefined || depth + 1 >= core.settings.depthMax) return undefined;
  const { name: parent } = resource;
  const place = { core, name: `${name}-${parent}`, projectId, depth: depth + 1, parent };
  try {
    const nested = type.within(foresee(definition, type, resource, byName).properties);
    const within = contentWithin(content, withSamples(nested), parent);
    const stack = { id: 'None', name: place.name, project_id: projectId };
    return resourcesOf(place, definitionOf(core, stack, within), within);
  } catch (error) {
    if (isFailure(error, 'invalid')) return undefined;
    throw error;
  }
}

const samples = { string: '', number: 0, boolean: false, json: {}, comma_delimited_list: [] };

/** Parameters that nobody knows before something else is there have some value. */
function withSamples(nested: NestedStack): NestedStack {
  const unknown = [...readTemplate(nested.template).parameters.values()].filter(
    ({ name, default: preset }) =>
      preset === undefined && (at(nested.parameters, name) ?? null) === null,
  );
  const filled = unknown.map(({ name, type }): [string, Value] => [name, samples[type]]);
  return { ...nested, parameters: { ...nested.parameters, ...Object.fromEntries(filled) } };
}
