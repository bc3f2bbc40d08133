/** Traits and resource classes: the standard ones, and those that begin with `CUSTOM_`. */
import type { Route } from '#core/api';
import { deleteRows, updateRows } from '#core/state';
import { type ComputeCaller, parameter, placement, type Request } from '../caller.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { conflicting, missing, refused } from '../failures.ts';
import type { CustomNameRow } from '../tables.ts';
import { refuseUnknown } from './query.ts';
import { noContentReply, uncachedReply } from './replies.ts';
import * as schemas from './schemas.ts';
import { readProviders } from './snapshot.ts';

type Kind = CustomNameRow['kind'];
const words = {
  class: { what: 'resource class', path: '/resource_classes', known: 'classes' },
  trait: { what: 'trait', path: '/traits', known: 'traits' },
} as const;

export function nameRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [...classRoutes(core), ...traitRoutes(core)];
}

function classRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const { path } = words.class;
  const rule = (name: string) => `placement:resource_classes:${name}`;
  const named = (request: Request) => parameter(request, 'name');
  return [
    placement.get(path, {
      policy: rule('list'),
      versions: { from: '1.2' },
      handle: async (request) => {
        const { classes } = await readProviders(core, core.db);
        return uncachedReply(core, request, { resource_classes: [...classes].map(classView) });
      },
    }),
    placement.get(`${path}/:name`, {
      policy: rule('show'),
      versions: { from: '1.2' },
      handle: async (request) => {
        await refuseMissing(core, 'class', named(request));
        return uncachedReply(core, request, classView(named(request)));
      },
    }),
    placement.post(path, {
      policy: rule('create'),
      versions: { from: '1.2' },
      body: schemas.customClass,
      handle: async (request) => {
        const { name } = request.body;
        if (await ensure(core, 'class', name))
          return { status: 201, headers: at(request, 'class', name) };
        throw conflicting(`Conflicting resource class already exists: ${name}`);
      },
    }),
    placement.put(`${path}/:name`, {
      policy: rule('update'),
      versions: { from: '1.2', until: '1.6' },
      body: schemas.customClass,
      handle: async (request) => {
        const { name } = request.body;
        await core.change((transaction) => rename(core, transaction, named(request), name));
        return { body: classView(name) };
      },
    }),
    placement.put(`${path}/:name`, {
      policy: rule('update'),
      versions: { from: '1.7' },
      handle: (request) => put(core, request, 'class'),
    }),
    placement.delete(`${path}/:name`, {
      policy: rule('delete'),
      versions: { from: '1.2' },
      handle: (request) => remove(core, request, 'class'),
    }),
  ];
}

function traitRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const { path } = words.trait;
  const versions = { from: '1.6' };
  return [
    placement.get(path, {
      policy: 'placement:traits:list',
      versions,
      handle: async (request) => {
        refuseUnknown(request, { name: 6, associated: 6 });
        const { traits, providers } = await readProviders(core, core.db);
        const used = new Set([...providers.values()].flatMap((one) => [...one.traits]));
        const associated = associatedIn(request);
        const isSelected = nameFilter(request);
        const selected = [...traits].filter(
          (name) => isSelected(name) && (associated ?? used.has(name)) === used.has(name),
        );
        return uncachedReply(core, request, { traits: selected });
      },
    }),
    placement.get(`${path}/:name`, {
      policy: 'placement:traits:show',
      versions,
      handle: async (request) => {
        await refuseMissing(core, 'trait', parameter(request, 'name'));
        return noContentReply;
      },
    }),
    placement.put(`${path}/:name`, {
      policy: 'placement:traits:update',
      versions,
      handle: (request) => put(core, request, 'trait'),
    }),
    placement.delete(`${path}/:name`, {
      policy: 'placement:traits:delete',
      versions,
      handle: (request) => remove(core, request, 'trait'),
    }),
  ];
}

const classView = (name: string) => ({
  name,
  links: [{ rel: 'self', href: `/placement${words.class.path}/${name}` }],
});

const at = ({ baseUrl }: Request, kind: Kind, name: string) => ({
  Location: `${baseUrl}${words[kind].path}/${name}`,
});

function associatedIn({ query }: Request): boolean | undefined {
  const text = query.get('associated')?.toLowerCase();
  if (text === undefined) return undefined;
  if (text === 'true' || text === 'false') return text === 'true';
  throw refused('The query parameter "associated" only accepts "true" or "false"');
}

function nameFilter({ query }: Request): (name: string) => boolean {
  const text = query.get('name');
  if (text === null) return () => true;
  const [, how, value = ''] = /^(in|startswith):(.*)$/.exec(text) ?? [];
  if (how === undefined)
    throw refused(
      `Badly formatted name parameter. Expected name query string parameter in form: ?name=[in|startswith]:[name1,name2|prefix]. Got: "${text.slice(0, 255)}"`,
    );
  const names = value.split(',');
  return how === 'in' ? (name) => names.includes(name) : (name) => name.startsWith(value);
}

async function refuseMissing(core: ComputeCore, kind: Kind, name: string): Promise<void> {
  const snapshot = await readProviders(core, core.db);
  if (!snapshot[words[kind].known].has(name)) throw noSuch(kind, name);
}

const noSuch = (kind: Kind, name: string) =>
  missing(`No such ${kind === 'class' ? 'resource class' : 'trait(s):'} ${name.slice(0, 255)}.`);

/** Returns whether it is new. */
async function ensure(core: ComputeCore, kind: Kind, name: string): Promise<boolean> {
  const created = await core.db
    .insertInto('compute_custom_name')
    .values({ kind, name })
    .onConflict((conflict) => conflict.doNothing())
    .executeTakeFirst();
  return Number(created.numInsertedOrUpdatedRows) === 1;
}

async function put(core: ComputeCore, request: Request, kind: Kind) {
  const name = parameter(request, 'name');
  if (!/^CUSTOM_[A-Z0-9_]+$/.test(name) || name.length > 255)
    throw refused(
      `The ${words[kind].what} is invalid. A valid ${words[kind].what} must be no longer than 255 characters, start with the prefix "CUSTOM_" and use following characters: "A"-"Z", "0"-"9" and "_"`,
    );
  return { status: (await ensure(core, kind, name)) ? 201 : 204, headers: at(request, kind, name) };
}

async function rename(core: ComputeCore, transaction: Tx, from: string, to: string): Promise<void> {
  const { classes } = await readProviders(core, transaction);
  if (!classes.has(from)) throw noSuch('class', from);
  if (!from.startsWith('CUSTOM_')) throw refused(`Cannot update standard resource class ${from}`);
  if (classes.has(to)) throw conflicting(`Resource class already exists: ${to}`);
  const set = { resource_class: to };
  await updateRows(transaction, 'compute_custom_name', { kind: 'class', name: from }, { name: to });
  await updateRows(transaction, 'compute_inventory', { resource_class: from }, set);
  await updateRows(transaction, 'compute_allocation', { resource_class: from }, set);
}

async function remove(core: ComputeCore, request: Request, kind: Kind) {
  const name = parameter(request, 'name');
  const { what, known } = words[kind];
  await core.change(async (transaction) => {
    const snapshot = await readProviders(core, transaction);
    if (!snapshot[known].has(name)) throw noSuch(kind, name);
    if (!name.startsWith('CUSTOM_')) throw refused(`Cannot delete standard ${what} ${name}.`);
    const isUsed = snapshot.providers
      .values()
      .some((one) =>
        kind === 'trait' ? one.traits.has(name) : one.inventories[name] !== undefined,
      );
    if (isUsed)
      throw conflicting(`Cannot delete ${what} ${name}: it is in use by a resource provider.`);
    await deleteRows(transaction, 'compute_custom_name', { kind, name });
  });
  return noContentReply;
}
