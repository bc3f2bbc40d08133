/** Tags, for every type of resource. */
import Type from 'typebox';
import type { Caller, Route } from '#core/api';
import { actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import type { Kind, Kinds } from './documents.ts';
import type { Resource } from './resource.ts';
import { getInPath, param } from './routes.ts';

const tagLengthMax = 60;
const tagsMax = 50;

export function tagRoutes<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
): Route<Caller>[] {
  const path = `${resource.path}/:id/tags`;
  const one = `${path}/:tag`;
  const see = (request: Request) => getInPath(core, core.db, resource, request);
  const set = (request: Request, next: (tags: readonly string[]) => readonly string[]) =>
    changeTags(core, resource, request, next);
  return [
    route.get(path, {
      policy: 'any-token',
      handle: async (request) => ({ body: { tags: tagsOf((await see(request)).document) } }),
    }),
    route.get(one, {
      policy: 'any-token',
      handle: async (request) => {
        if (tagsOf((await see(request)).document).includes(param(request, 'tag')))
          return { status: 204 };
        throw tagMissing(param(request, 'tag'));
      },
    }),
    route.put(path, {
      policy: 'any-token',
      body: Type.Object({
        tags: Type.Array(Type.String({ maxLength: tagLengthMax }), { maxItems: tagsMax }),
      }),
      handle: async (request) => {
        const tags = await set(request, () => [...new Set(request.body.tags)]);
        return { body: { tags } };
      },
    }),
    route.put(one, {
      policy: 'any-token',
      handle: async (request) => {
        const tag = param(request, 'tag');
        if (tag.length > tagLengthMax)
          throw badRequest(
            `Invalid input for tag. Reason: '${tag.slice(0, tagLengthMax)}' exceeds maximum length of ${tagLengthMax}.`,
          );
        await set(request, (tags) => (tags.includes(tag) ? tags : [...tags, tag]));
        return { status: 201 };
      },
    }),
    route.delete(path, {
      policy: 'any-token',
      handle: async (request) => {
        await set(request, () => []);
        return { status: 204 };
      },
    }),
    route.delete(one, {
      policy: 'any-token',
      handle: async (request) => {
        const tag = param(request, 'tag');
        await set(request, (tags) => {
          if (!tags.includes(tag)) throw tagMissing(tag);
          return tags.filter((held) => held !== tag);
        });
        return { status: 204 };
      },
    }),
  ];
}

const tagsOf = (document: { readonly tags?: readonly string[] }) => document.tags ?? [];

const tagMissing = (tag: string) =>
  fail('tag-not-found', `Tag ${tag.slice(0, tagLengthMax)} could not be found.`);

async function changeTags<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  request: Request,
  next: (tags: readonly string[]) => readonly string[],
): Promise<readonly string[]> {
  const actor = actorOf(request);
  return await core.change(async (tx) => {
    const { document, target } = await getInPath(core, tx, resource, request);
    if (!actor.may(`update_${resource.rule}`, target))
      throw fail(
        'policy-not-authorized',
        `rule:update_${resource.rule}_tags is disallowed by policy`,
      );
    const tags = [...next(tagsOf(document))].sort();
    if (tags.length > tagsMax)
      throw fail(
        'tag-not-allowed',
        `A resource can have at most ${tagsMax} tags. Remove some first.`,
      );
    // Every document has a `tags` field.
    await core.update(tx, resource.kind, document, { tags } as unknown as Partial<Kinds[K]>);
    return tags;
  });
}
