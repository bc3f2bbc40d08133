/** Generates the six routes for a resource's key-value properties (metadata, extra specs). */
import Type, { type TSchema } from 'typebox';
import { parameter } from './caller.ts';
import type { CollectionRoute } from './collection.ts';

/** Some services store null for a key without a value. */
export type Pairs = Readonly<Record<string, string | null>>;

type Verb = 'list' | 'merge' | 'replace' | 'show' | 'set' | 'delete';

export interface Properties<Q, R> {
  /** Adds the options that the service's routes share, such as targets and versions. */
  route(declaration: CollectionRoute<Q>): R;
  readonly path: string;
  /** The key that wraps all pairs, such as `metadata`. */
  readonly member: string;
  /** The key that wraps a single pair, such as `meta`; if absent, the pair is unwrapped. */
  readonly single?: string;
  /** The schema of pairs in a body; a single pair may have a stricter schema. */
  readonly pairs: TSchema;
  readonly pair?: TSchema;
  /** A verb without a policy has no route. */
  readonly policies: Readonly<Partial<Record<Verb, string>>>;
  /** Defaults to 200. */
  readonly statuses?: Readonly<Partial<Record<Verb, number>>>;
  /** Whether a merge returns the request's pairs instead of the resulting pairs. */
  readonly echoes?: boolean;
  read(request: Q): Promise<Pairs>;
  /** Stores and returns `after(present)`. `input` holds the pairs of the request. */
  change(request: Q, after: (present: Pairs) => Pairs, input: Pairs): Promise<Pairs>;
  headers?(request: Q, present: Pairs): Readonly<Record<string, string>>;
  missing(request: Q, key: string): Error;
  /** For a body whose key differs from the path's, or that has `count` pairs instead of one. */
  mismatched(count: number): Error;
}

export function propertyRoutes<Q extends { readonly params: Readonly<Record<string, string>> }, R>(
  of: Properties<Q, R>,
): R[] {
  const { path, member, single, policies } = of;
  const wrapped = (name: string | undefined, schema: TSchema) =>
    name === undefined ? schema : Type.Object({ [name]: schema }, { additionalProperties: false });
  const whole = wrapped(member, of.pairs);
  const one = wrapped(single, of.pair ?? of.pairs);
  // The server has validated the body against the route's schema.
  const pairsIn = (body: unknown, name: string | undefined): Pairs => {
    const pairs = name === undefined ? body : (body as Readonly<Record<string, unknown>>)[name];
    return textsOf(pairs as Readonly<Record<string, string | number | null>>);
  };
  const pairReply = (pair: Pairs) => (single === undefined ? pair : { [single]: pair });
  const keyIn = (request: Q, present: Pairs): string => {
    const key = parameter(request, 'key');
    if (!Object.hasOwn(present, key)) throw of.missing(request, key);
    return key;
  };

  const verbs: Readonly<Record<Verb, Omit<CollectionRoute<Q>, 'policy'>>> = {
    list: {
      method: 'GET',
      path,
      handle: async (request) => {
        const present = await of.read(request);
        return { headers: of.headers?.(request, present) ?? {}, body: { [member]: present } };
      },
    },
    merge: {
      method: 'POST',
      path,
      body: whole,
      handle: async (request) => {
        const input = pairsIn(request.body, member);
        const all = await of.change(request, (present) => ({ ...present, ...input }), input);
        return { body: { [member]: of.echoes === true ? input : all } };
      },
    },
    replace: {
      method: 'PUT',
      path,
      body: whole,
      handle: async (request) => {
        const input = pairsIn(request.body, member);
        return { body: { [member]: await of.change(request, () => input, input) } };
      },
    },
    show: {
      method: 'GET',
      path: `${path}/:key`,
      handle: async (request) => {
        const present = await of.read(request);
        const key = keyIn(request, present);
        return { body: pairReply({ [key]: present[key] ?? null }) };
      },
    },
    set: {
      method: 'PUT',
      path: `${path}/:key`,
      body: one,
      handle: async (request) => {
        const input = pairsIn(request.body, single);
        const names = Object.keys(input);
        if (names.length !== 1 || names[0] !== parameter(request, 'key'))
          throw of.mismatched(names.length);
        await of.change(request, (present) => ({ ...present, ...input }), input);
        return { body: pairReply(input) };
      },
    },
    delete: {
      method: 'DELETE',
      path: `${path}/:key`,
      handle: async (request) => {
        const without = (present: Pairs) => {
          const { [keyIn(request, present)]: _removed, ...rest } = present;
          return rest;
        };
        await of.change(request, without, {});
        return {};
      },
    },
  };
  return (Object.keys(verbs) as Verb[]).flatMap((verb) => {
    const policy = policies[verb];
    if (policy === undefined) return [];
    const status = of.statuses?.[verb] ?? 200;
    const { handle, ...rest } = verbs[verb];
    return [
      of.route({
        ...rest,
        policy,
        handle: async (request) => ({ status, ...(await handle(request)) }),
      }),
    ];
  });
}

/** Some APIs accept numbers and store them as strings. */
const textsOf = (pairs: Readonly<Record<string, string | number | null>>): Pairs =>
  Object.fromEntries(
    Object.entries(pairs).map(([key, value]) => [key, value === null ? null : String(value)]),
  );
