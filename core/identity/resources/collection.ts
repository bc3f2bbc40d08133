/** Generates the list, create, show, update and delete routes of a Keystone resource. */
import type { RawBuilder } from 'kysely';
import Type, { type Static, type TSchema } from 'typebox';
import {
  type CollectionVerb,
  collectionsFor,
  type ListingRules,
  type PolicyTarget,
  type Route,
} from '#core/api';
import { type IdentityCaller, parameter, type Request, route } from '../caller.ts';
import type { Db, IdentityCore, Tx } from '../core.ts';
import { badRequest } from '../failures.ts';
import type { Identified, Rows } from './rows.ts';
import { linked, listLinks, listRows, type View } from './views.ts';

/** One write: the rows before and after, the request body, and the result of `prepare`. */
export interface ResourceWrite<R, G, P> {
  readonly before: R | undefined;
  readonly input: G;
  readonly prepared: P | undefined;
}

export interface Collection<
  R extends Identified,
  C extends TSchema,
  U extends TSchema,
  P = undefined,
> {
  readonly rows: Rows<R>;
  /** Such as `regions`; used in URLs, links, list bodies and policy rule names. */
  readonly plural: string;
  /** Such as `region`; used in bodies and policy rule names. */
  readonly member: string;
  /** The path parameter; defaults to the member name with `_id`. */
  readonly idName?: string;
  /** An extension's path between `/v3` and the collection. */
  readonly prefix?: string;
  readonly create: C;
  readonly update: U;
  readonly listing: Omit<ListingRules, 'table' | 'limitMax'>;
  /** Without links, which are added here. */
  readonly view: (row: R) => View;
  readonly enrich?: (views: readonly View[], request: Request) => Promise<readonly View[]>;
  /** The policy target; `row` is undefined if the resource does not exist. */
  readonly target?: (row: R | undefined, request: Request) => PolicyTarget | Promise<PolicyTarget>;
  readonly createTarget?: (
    input: Static<C>,
    request: Request,
  ) => PolicyTarget | Promise<PolicyTarget>;
  readonly listTarget?: (request: Request) => PolicyTarget;
  readonly where?: (request: Request) => readonly RawBuilder<boolean>[];
  readonly beforeList?: (request: Request) => Promise<void>;
  readonly keep?: (view: View, request: Request) => boolean;
  /** Rejects writes to rows that an external directory owns. */
  readonly guard?: (row: R, db: Db) => Promise<void>;
  /** Work that is too slow for a transaction. */
  readonly prepare?: (input: Static<C> | Static<U>, request: Request) => Promise<P | undefined>;
  readonly fresh: (input: Static<C>, request: Request, transaction: Tx) => R | Promise<R>;
  readonly changed: (before: R, input: Static<U>, transaction: Tx) => R | Promise<R>;
  /** Hooks before and after a row is written. */
  readonly check?: (row: R, before: R | undefined, transaction: Tx) => Promise<void>;
  readonly written?: (
    row: R,
    how: ResourceWrite<R, Static<C> | Static<U>, P>,
    transaction: Tx,
  ) => Promise<void>;
  /** Deletes dependent rows, or rejects the deletion. */
  readonly removing?: (row: R, transaction: Tx) => Promise<void>;
  readonly detail?: (row: R, request: Request) => Promise<View>;
  readonly verbs?: readonly CollectionVerb[];
}

export function collectionRoutes<
  R extends Identified,
  C extends TSchema,
  U extends TSchema,
  P = undefined,
>(core: IdentityCore, of: Collection<R, C, U, P>): Route<IdentityCaller>[] {
  const { db } = core;
  const { member, plural, rows } = of;
  const basePath = `${of.prefix ?? ''}/${plural}`.slice(1);
  const path = `/v3/${basePath}`;
  const idName = of.idName ?? `${member}_id`;
  const show = async (request: Request, shown: readonly R[]): Promise<readonly View[]> => {
    const views = shown.map(of.view);
    const full = of.enrich === undefined ? views : await of.enrich(views, request);
    return full.map((view) => linked(request, basePath, view));
  };
  const target = async (request: Request) =>
    of.target === undefined
      ? {}
      : of.target(await rows.find(db, parameter(request, idName)), request);
  const notify = (request: Request, what: string, row: R, transaction: Tx) =>
    core.notify(transaction, {
      type: `identity.${member}.${what}`,
      resource: { type: member, id: row.id },
      userId: request.caller?.userId,
      projectId: request.caller?.projectId,
      requestId: request.requestId,
    });
  const createBody = Type.Object({ [member]: of.create });
  const updateBody = Type.Object({ [member]: of.update });
  // The schema requires the member, but the type cannot express a computed key.
  const memberOf = <S>(body: { readonly [name: string]: S }): S => {
    const value = body[member];
    if (value === undefined) throw badRequest(`The request body has no ${member} object. Add one.`);
    return value;
  };

  const targets: Readonly<Record<CollectionVerb, (request: Request) => unknown>> = {
    list: (request) => of.listTarget?.(request),
    create: (request) =>
      of.createTarget?.(memberOf<Static<C>>(request.body as Record<string, Static<C>>), request),
    show: target,
    update: target,
    delete: target,
  };
  const verbs = of.verbs ?? ['list', 'create', 'show', 'update', 'delete'];
  const ruleOf = (verb: CollectionVerb) =>
    `identity:${verb === 'show' ? 'get' : verb}_${verb === 'list' ? plural : member}`;
  return collectionsFor<Request, Route<IdentityCaller>>()({
    route: (declaration, verb) =>
      route({
        ...declaration,
        target: async (request) => ((await targets[verb](request)) ?? {}) as PolicyTarget,
      }),
    path,
    id: idName,
    names: [member, plural],
    policies: Object.fromEntries(verbs.map((verb) => [verb, ruleOf(verb)])),
    find: (_request, id) => rows.get(db, id),
    views: show,
    keep: (request, view) => of.keep?.(view, request) ?? true,
    detail: async (request, row) => (await of.detail?.(row, request)) ?? {},
    list: async (request) => {
      await of.beforeList?.(request);
      const rules = { ...of.listing, table: rows.table, limitMax: core.settings.listMax };
      const page = await listRows<R>(request, db, rules, of.where?.(request));
      return { rows: page.rows, links: listLinks(request, page.next) };
    },
    create: {
      body: createBody,
      run: async (request) => {
        const body = memberOf<Static<C>>(request.body);
        const prepared = await of.prepare?.(body, request);
        return await core.change(async (transaction) => {
          const created = await of.fresh(body, request, transaction);
          await of.guard?.(created, transaction);
          await of.check?.(created, undefined, transaction);
          await rows.insert(transaction, created, nameOf(created));
          await of.written?.(created, { before: undefined, input: body, prepared }, transaction);
          await notify(request, 'created', created, transaction);
          return created;
        });
      },
    },
    update: {
      method: 'PATCH',
      body: updateBody,
      run: async (request, row) => {
        const changes = memberOf<Static<U>>(request.body);
        await of.guard?.(row, db);
        const prepared = await of.prepare?.(changes, request);
        return await core.change(async (transaction) => {
          const before = await rows.get(transaction, row.id);
          refuseOtherId(changes, before.id);
          const after = await of.changed(before, changes, transaction);
          await of.check?.(after, before, transaction);
          await rows.update(transaction, after, nameOf(after));
          await of.written?.(after, { before, input: changes, prepared }, transaction);
          await notify(request, 'updated', after, transaction);
          return after;
        });
      },
    },
    delete: {
      run: async (request, { id }) => {
        await of.guard?.(await rows.get(db, id), db);
        await core.change(async (transaction) => {
          const row = await rows.get(transaction, id);
          await of.removing?.(row, transaction);
          await rows.remove(transaction, row.id);
          await notify(request, 'deleted', row, transaction);
        });
      },
    },
  });
}

const nameOf = (row: Identified): string =>
  'name' in row && typeof row.name === 'string' ? row.name : row.id;

/** Keystone lets a body repeat the ID, but not change it. */
export function refuseOtherId(changes: unknown, id: string): void {
  if (typeof changes !== 'object' || changes === null || !('id' in changes)) return;
  if (changes.id !== id) throw badRequest('Cannot change ID');
}
