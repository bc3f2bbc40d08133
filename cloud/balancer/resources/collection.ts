/** The five standard routes of a balancer and of each of its parts. */
import Type from 'typebox';
import {
  type ApiReply,
  type Caller,
  type CollectionVerb,
  callerOf,
  collectionsFor,
  type PolicyTarget,
  parameter,
  pickFields,
  type Route,
  readPage,
  type View,
} from '#core/api';
import { findRow } from '#core/state';
import { type BalancerCore, type Request, route, type Tx } from '../core.ts';
import { notFound } from '../failures.ts';
import { type BalancerRef, changeTree } from '../model/change.ts';
import type { Editor } from '../model/editor.ts';
import { type Input, object } from '../model/fields.ts';
import { type Kind, type ObjectStamps, type Tree, titles } from '../model/tree.ts';
import { ruleOf } from '../policies.ts';
import { isReordered, limitOf, listReply, matches, pageReply, unknownMarker } from './listing.ts';
import { type ObjectLocation, readViews, type TreeView } from './views.ts';

export interface ChildResource {
  readonly kind: Kind;
  readonly path: string;
  readonly names: readonly [one: string, all: string];
  readonly parent?: Kind;
  rootOf(input: Input, request: Request): BalancerRef | Promise<BalancerRef>;
  create(
    editor: Editor,
    input: Input,
    context: { request: Request; tx: Tx },
  ): ObjectStamps | Promise<ObjectStamps>;
  checkDeletion?(tree: Tree, request: Request): void;
}

/** Large enough for a load balancer with thousands of members. */
export const bodyBytesMax = 2 * 1024 * 1024;

export const collection = collectionsFor<Request, Route<Caller>>();
export const wrappedSchema = (name: string) => Type.Object({ [name]: Type.Object({}) });
export const inputOf = (request: Request, name: string): Input =>
  object(object(request.body, 'body')[name], name);
export const ownProject = (request: Request): PolicyTarget => ({
  project_id: callerOf(request).projectId,
});
export const rootOf = (row: ObjectLocation): BalancerRef => ({
  id: row.balancer_id,
  projectId: row.project_id,
});

export const policiesOf = (resource: string): Partial<Record<CollectionVerb, string>> => ({
  create: ruleOf(resource, 'post'),
  show: ruleOf(resource, 'get_one'),
  update: ruleOf(resource, 'put'),
  delete: ruleOf(resource, 'delete'),
});

export async function locate(
  core: BalancerCore,
  kind: Kind,
  id: string,
): Promise<ObjectLocation & { document: string }> {
  const row = await findRow(core.db, 'balancer_object', { id, kind });
  if (row === undefined) throw notFound(titles[kind], id);
  return row;
}

export const locateInPath = (
  core: BalancerCore,
  kind: Kind,
  request: Request,
): Promise<ObjectLocation> => locate(core, kind, parameter(request, `${kind}_id`));

export async function viewOf(core: BalancerCore, row: ObjectLocation): Promise<TreeView> {
  const view = (await readViews(core, [row])).get(row.balancer_id);
  if (view === undefined) throw notFound(titles.loadbalancer, row.balancer_id);
  return view;
}

export function partRoutes(core: BalancerCore, part: ChildResource): Route<Caller>[] {
  const { kind, path, names, parent } = part;
  const body = wrappedSchema(names[0]);
  const newInput = (request: Request): Input => ({
    ...inputOf(request, names[0]),
    ...request.params,
  });
  const target = async (request: Request, verb: CollectionVerb): Promise<PolicyTarget> =>
    verb === 'create'
      ? { project_id: (await part.rootOf(newInput(request), request)).projectId }
      : await locateInPath(core, parent ?? kind, request);
  const routes = collection<ObjectLocation>({
    path,
    names,
    id: `${kind}_id`,
    policies: policiesOf(kind),
    route: (declaration, verb) =>
      route({ ...declaration, bodyBytesMax, target: (request) => target(request, verb) }),
    find: async (request, id) => {
      const row = await locate(core, kind, id);
      if (parent && !isBelow(parent, request, JSON.parse(row.document)))
        throw notFound(titles[kind], id);
      return row;
    },
    views: (request, rows, verb) =>
      Promise.all(
        rows.map(async (row) => {
          const view = await viewOf(core, row);
          return kind === 'loadbalancer' && verb === 'create'
            ? view.populated()
            : pickFields(view.show(kind, row.id), request.query);
        }),
      ),
    create: {
      body,
      run: async (request) => {
        const input = newInput(request);
        const root = await part.rootOf(input, request);
        const { id } = await changeTree(core, request, root, (editor, tx) =>
          part.create(editor, input, { request, tx }),
        );
        return { id, balancer_id: root.id, project_id: root.projectId };
      },
    },
    update: {
      body,
      run: async (request, row) => {
        await changeTree(core, request, rootOf(row), (editor) =>
          editor.update(kind, row.id, inputOf(request, names[0])),
        );
        return row;
      },
    },
    delete: {
      run: (request, row) =>
        changeTree(core, request, rootOf(row), (editor) => {
          part.checkDeletion?.(editor.tree, request);
          editor.remove(kind, row.id);
        }),
    },
  });
  const listing = route.get(path, {
    policy: ruleOf(kind, 'get_all'),
    target: (request) =>
      parent
        ? locateInPath(core, parent, request)
        : { project_id: request.query.get('project_id') ?? callerOf(request).projectId },
    handle: (request) => list(core, part, request),
  });
  return [listing, ...routes];
}

const isBelow = (parent: Kind, request: Request, attributes: Input): boolean =>
  attributes[`${parent}_id`] === request.params[`${parent}_id`];

async function list(
  core: BalancerCore,
  { kind, names, parent }: ChildResource,
  request: Request,
): Promise<ApiReply> {
  const { query } = request;
  let rows = core.db
    .selectFrom('balancer_object')
    .select(['id', 'balancer_id', 'project_id'])
    .where('kind', '=', kind);
  if (parent)
    rows = rows.where('balancer_id', '=', (await locateInPath(core, parent, request)).balancer_id);
  else if (query.has('project_id') || !request.may(ruleOf(kind, 'get_all-global')))
    rows = rows.where(
      'project_id',
      '=',
      query.get('project_id') ?? callerOf(request).projectId ?? '',
    );
  if (query.has('loadbalancer_id'))
    rows = rows.where('balancer_id', 'in', query.getAll('loadbalancer_id'));
  const show = async (batch: readonly ObjectLocation[]): Promise<View[]> => {
    const views = await readViews(core, batch);
    return batch
      .flatMap(({ id, balancer_id }) => {
        const view = views.get(balancer_id);
        return view?.tree.objects[kind].has(id) ? [view.show(kind, id)] : [];
      })
      .filter((view) => !parent || isBelow(parent, request, view));
  };
  if (isReordered(query))
    return listReply(
      request,
      names[1],
      await show(await rows.orderBy('created_at_us').orderBy('id').execute()),
    );
  const page = await readPage(rows, {
    query,
    unknownMarker,
    limit: limitOf(query),
    order: [
      ['created_at_us', 'asc'],
      ['id', 'asc'],
    ],
    keep: async (batch) => (await show(batch)).filter((view) => matches(view, query)),
  });
  return pageReply(request, names[1], page);
}
