/** Generates the list, create, show, update and delete routes of a resource collection. */
import type { Static, TSchema } from 'typebox';
import type { ApiReply, Method } from '../routes.ts';
import { parameter } from './caller.ts';

export type View = Record<string, unknown>;

export type CollectionVerb = 'list' | 'create' | 'show' | 'update' | 'delete';

export interface CollectionRoute<Q> {
  readonly method: Method;
  readonly path: string;
  readonly policy: string;
  readonly body?: TSchema;
  handle(request: Q & { readonly body?: unknown }): Promise<ApiReply>;
}

export interface Collection<Q, R, Row, C extends TSchema, U extends TSchema> {
  /** Adds the options that the service's routes share, such as targets and versions. */
  route(declaration: CollectionRoute<Q>, verb: CollectionVerb): R;
  readonly path: string;
  /** The path parameter, such as `aggregate_id`. */
  readonly id: string;
  /** The keys in bodies, such as `aggregate` and `aggregates`. */
  readonly names: readonly [one: string, all: string];
  readonly policies: Readonly<Partial<Record<CollectionVerb, string>>>;
  /** Fails with the API's 404 unless the row exists and is visible to the caller. */
  find(request: Q, id: string): Promise<Row>;
  views(
    request: Q,
    rows: readonly Row[],
    verb: CollectionVerb,
  ): readonly View[] | Promise<readonly View[]>;
  detail?(request: Q, row: Row): View | Promise<View>;
  /** A listing filter that needs the rendered view. */
  keep?(request: Q, view: View): boolean;
  /** Returns a page of rows, and further response fields such as links. */
  list?(request: Q): Promise<{ readonly rows: readonly Row[]; readonly links?: View }>;
  readonly create?: {
    readonly body: C;
    /** Defaults to 201. */
    readonly status?: number;
    run(request: Q & { readonly body: Static<C> }): Promise<Row>;
  };
  readonly update?: {
    readonly body: U;
    /** Defaults to PUT. */
    readonly method?: 'PUT' | 'PATCH';
    run(request: Q & { readonly body: Static<U> }, row: Row): Promise<Row>;
  };
  readonly delete?: {
    /** Defaults to 204. */
    readonly status?: number;
    run(request: Q, row: Row): Promise<void>;
  };
}

export const collectionsFor =
  <Q extends { readonly params: Readonly<Record<string, string>> }, R>() =>
  <Row, C extends TSchema = TSchema, U extends TSchema = TSchema>(
    of: Collection<Q, R, Row, C, U>,
  ): R[] => {
    const [one, all] = of.names;
    const path = `${of.path}/:${of.id}`;
    const find = (request: Q) => of.find(request, parameter(request, of.id));
    const shown = async (request: Q, row: Row, verb: CollectionVerb) => ({
      [one]: (await of.views(request, [row], verb))[0],
    });
    const routes: R[] = [];
    const add = (verb: CollectionVerb, declaration: Omit<CollectionRoute<Q>, 'policy'>) => {
      const policy = of.policies[verb];
      if (policy !== undefined) routes.push(of.route({ ...declaration, policy }, verb));
    };
    // The server has validated each body against its route's schema.
    const { list, create, update, delete: remove } = of;
    if (list !== undefined)
      add('list', {
        method: 'GET',
        path: of.path,
        handle: async (request) => {
          const { rows, links } = await list(request);
          const views = await of.views(request, rows, 'list');
          const listed = views.filter((view) => of.keep?.(request, view) ?? true);
          return { body: { [all]: listed, ...links } };
        },
      });
    if (create !== undefined)
      add('create', {
        method: 'POST',
        path: of.path,
        body: create.body,
        handle: async (request) => {
          const row = await create.run(request as Q & { readonly body: Static<C> });
          return { status: create.status ?? 201, body: await shown(request, row, 'create') };
        },
      });
    add('show', {
      method: 'GET',
      path,
      handle: async (request) => {
        const row = await find(request);
        const more = await of.detail?.(request, row);
        const { [one]: view } = await shown(request, row, 'show');
        return { body: { [one]: { ...view, ...more } } };
      },
    });
    if (update !== undefined)
      add('update', {
        method: update.method ?? 'PUT',
        path,
        body: update.body,
        handle: async (request) => {
          const before = await find(request);
          const row = await update.run(request as Q & { readonly body: Static<U> }, before);
          return { body: await shown(request, row, 'update') };
        },
      });
    if (remove !== undefined)
      add('delete', {
        method: 'DELETE',
        path,
        handle: async (request) => {
          await remove.run(request, await find(request));
          return { status: remove.status ?? 204 };
        },
      });
    return routes;
  };
