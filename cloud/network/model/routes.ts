/** Builds a resource's five standard routes and its tag routes from its declaration. */
import Type from 'typebox';
import { isFailure } from '#common';
import type { ApiReply, Caller, Route } from '#core/api';
import { type Actor, actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import { type Input, readBody } from './attributes.ts';
import type { Kind, Kinds } from './documents.ts';
import { enforce, enforceChange, getVisible, readable, targetsOf } from './enforcement.ts';
import { listResources, withFields } from './listing.ts';
import { notFound } from './not-found.ts';
import type { Resource, View } from './resource.ts';
import type { Db, Tx } from './store.ts';

export const AnyBody = Type.Object({});

export function param(request: Request, name: string): string {
  return request.params[name] ?? '';
}

export const getInPath = <K extends Kind>(
  core: NetworkCore,
  db: Db,
  resource: Resource<K>,
  request: Request,
) => getVisible(core, db, resource, param(request, 'id'), actorOf(request));

export function resourceRoutes<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
): Route<Caller>[] {
  const { path, member, collection } = resource;
  const one = `${path}/:id`;
  const routes = [
    route.get(path, {
      policy: 'any-token',
      handle: async (request) => {
        const { views, links } = await listResources(core, resource, request, actorOf(request));
        return {
          body: {
            [collection]: views.map((view) => withFields(view, request.query)),
            ...(links.length === 0 ? {} : { [`${collection}_links`]: links }),
          },
        };
      },
    }),
    route.get(one, {
      policy: 'any-token',
      handle: async (request) => {
        const actor = actorOf(request);
        const { document, view, target } = await getInPath(core, core.db, resource, request);
        checkParent(resource, request, document);
        const shown = readable(resource, view, target, actor);
        return { body: { [member]: withFields(shown, request.query) } };
      },
    }),
  ];
  if (resource.create !== undefined)
    routes.push(
      route.post(path, {
        policy: 'any-token',
        body: AnyBody,
        bodyBytesMax: 1024 * 1024,
        handle: (request) => createResources(core, resource, request),
      }),
    );
  if (resource.update !== undefined)
    routes.push(
      route.put(one, {
        policy: 'any-token',
        body: AnyBody,
        handle: (request) => updateResource(core, resource, request),
      }),
    );
  if (resource.remove !== undefined)
    routes.push(
      route.delete(one, {
        policy: 'any-token',
        handle: (request) => removeResource(core, resource, request),
      }),
    );
  return routes;
}

/** A child requested under the wrong parent is not found. */
function checkParent<K extends Kind>(
  resource: Resource<K>,
  request: Request,
  document: Kinds[K],
): void {
  const by = resource.within?.(request.params).by ?? {};
  for (const [name, value] of Object.entries(by)) {
    const held: unknown = Reflect.get(document, name) ?? Reflect.get(document, 'policyId');
    if (held !== value) throw fail('resource-not-found', 'The resource could not be found.');
  }
}

async function createResources<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  request: Request,
): Promise<ApiReply> {
  const actor = actorOf(request);
  const { member, collection } = resource;
  const body = request.body as Input;
  const many = Object.hasOwn(body, collection);
  const input = many ? body[collection] : [body[member]];
  if (!Array.isArray(input) || input.length === 0 || input[0] === undefined)
    throw badRequest(many ? 'Resources required' : `Unable to find '${member}' in request body`);
  if (input.length > core.settings.bulkMax)
    throw badRequest(
      `A bulk request can create at most ${core.settings.bulkMax} resources. Split the request.`,
    );
  // In a bulk request, each item may be wrapped in the singular key.
  const bare = (one: unknown): unknown =>
    many && typeof one === 'object' && one !== null && Object.keys(one).join() === member
      ? Reflect.get(one, member)
      : one;
  const bodies = input.map((one) => readBody(resource.attributes, bare(one), 'post'));
  const lock = bodies
    .map(({ values }) => resource.lock?.(values, actor))
    .find((one) => one !== undefined);
  const created = await core.change(async (tx) => {
    const documents: Kinds[K][] = [];
    for (const read of bodies)
      documents.push(await createOne(core, resource, tx, read, actor, request.params));
    return documents;
  }, lock);
  const views = await viewsOf(core, resource, created, actor);
  return { status: 201, body: many ? { [collection]: views } : { [member]: views[0] } };
}

async function createOne<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  tx: Tx,
  read: ReturnType<typeof readBody>,
  actor: Actor,
  params: Readonly<Record<string, string>>,
): Promise<Kinds[K]> {
  const projectId = read.values.project_id ?? actor.projectId;
  if (projectId === undefined || projectId === '')
    if (read.values.project_id === undefined)
      throw badRequest('Running without keystone AuthN requires that tenant_id is specified');
  if (projectId !== actor.projectId && !actor.isAdmin)
    throw badRequest(
      "Specifying 'project_id' or 'tenant_id' other than the authenticated project in request requires admin privileges",
    );
  const values = { ...read.values, project_id: projectId };
  const target = await targetOfValues(resource, tx, { ...values, ...params }, actor);
  enforceChange(resource, 'create', target, read.explicit, actor);
  if (resource.create === undefined)
    throw badRequest(`A ${resource.member} cannot be created through this API.`);
  const document = await resource.create(tx, values, { actor, explicit: read.explicit }, params);
  await emitChange(core, tx, resource, document, actor, 'create');
  return document;
}

async function targetOfValues<K extends Kind>(
  resource: Resource<K>,
  tx: Tx,
  values: Input,
  actor: Actor,
): Promise<View> {
  // Policy targets use only the IDs, which values and documents both have.
  const [more = {}] = (await resource.targets?.(tx, [values as Partial<Kinds[K]>], actor)) ?? [];
  return { ...values, tenant_id: values.project_id, ...more };
}

async function viewsOf<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  documents: readonly Kinds[K][],
  actor: Actor,
): Promise<View[]> {
  const views = await resource.views(core.db, documents, actor);
  const targets = await targetsOf(core.db, resource, documents, views, actor);
  return views.map((view, at) => readable(resource, view, targets[at] ?? {}, actor));
}

async function updateResource<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  request: Request,
): Promise<ApiReply> {
  const actor = actorOf(request);
  const input = request.body as Input;
  const { memberAlias: alias = resource.member } = resource;
  const member = input[alias] === undefined ? resource.member : alias;
  const body = input[member];
  if (body === undefined) throw badRequest(`Unable to find '${member}' in request body`);
  const { values, explicit } = readBody(resource.attributes, body, 'put');
  const after = await core.change(
    async (tx) => {
      const { document, target } = await getInPath(core, tx, resource, request);
      checkParent(resource, request, document);
      // Rules on an attribute judge its new value, and what is derived from it.
      const changes = { ...values, ...resource.derived?.(values) };
      unlessForeign(resource, { document, target }, actor, () =>
        enforceChange(resource, 'update', { ...target, ...changes }, explicit, actor),
      );
      checkRevision(request, document);
      if (resource.update === undefined)
        throw badRequest(`A ${resource.member} cannot be updated. Delete it and create a new one.`);
      const changed = await resource.update(tx, document, values, { actor, explicit });
      await emitChange(core, tx, resource, changed, actor, 'update');
      return changed;
    },
    resource.lock?.(values, actor),
  );
  const [view] = await viewsOf(core, resource, [after], actor);
  return { body: { [member]: view } };
}

async function removeResource<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  request: Request,
): Promise<ApiReply> {
  const actor = actorOf(request);
  await core.change(async (tx) => {
    const { document, target } = await getInPath(core, tx, resource, request);
    checkParent(resource, request, document);
    const rule = `delete_${resource.rule}`;
    unlessForeign(resource, { document, target }, actor, () => enforce(actor, rule, target));
    checkRevision(request, document);
    await resource.remove?.(tx, document, { actor, explicit: new Set() });
    await emitChange(core, tx, resource, document, actor, 'delete');
  });
  return { status: 204 };
}

/** As in Neutron, a forbidden change of another project's resource is 404, even if readable. */
function unlessForeign<K extends Kind>(
  resource: Resource<K>,
  { document, target }: { readonly document: Kinds[K]; readonly target: View },
  actor: Actor,
  check: () => void,
): void {
  try {
    check();
  } catch (error) {
    const isOwn = (target.project_id ?? document.project_id) === actor.projectId;
    if (isOwn || !isFailure(error, 'denied')) throw error;
    throw notFound(resource.kind, document.id);
  }
}

/** Compare-and-set by `If-Match: revision_number=3`. */
export function checkRevision(request: Request, document: { revision: number }): void {
  const header = request.headers['if-match'];
  if (header === undefined) return;
  const expected = /^"?revision_number=(-?\d{1,15})"?$/.exec(header)?.[1];
  if (expected === undefined)
    throw badRequest(`Invalid value for If-Match: ${header.slice(0, 64)}. Use revision_number=N.`);
  if (Number(expected) !== document.revision)
    throw fail(
      'revision-number-constraint-failed',
      `Constrained to ${expected}, but current revision is ${document.revision}`,
    );
}

export async function emitChange<K extends Kind>(
  core: NetworkCore,
  tx: Tx,
  resource: Pick<Resource<K>, 'kind'>,
  document: Kinds[K],
  actor: Actor,
  verb: string,
): Promise<void> {
  await core.emit(tx, {
    type: `network.${resource.kind}.${verb}`,
    resource: { type: resource.kind, id: document.id },
    projectId: document.project_id,
    userId: actor.userId,
    requestId: actor.requestId,
  });
}
