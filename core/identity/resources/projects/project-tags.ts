/** Routes of project tags. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { updateRows } from '#core/state';
import { type IdentityCaller, parameter, type Request, route } from '../../caller.ts';
import type { IdentityCore } from '../../core.ts';
import { badRequest, notFound } from '../../failures.ts';
import * as fields from '../fields.ts';
import { refuseImmutable } from '../options.ts';
import { projects, projectTarget, tagsOf } from './project-rows.ts';

export function projectTagRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  const { db } = core;
  const targetOf = async (request: Request) =>
    projectTarget(await projects.find(db, parameter(request, 'project_id')));
  const theProject = (request: Request) => projects.get(db, parameter(request, 'project_id'));
  const setTags = (request: Request, change: (tags: string[]) => string[]) =>
    core.change(async (transaction) => {
      const row = await projects.get(transaction, parameter(request, 'project_id'));
      refuseImmutable(row, { tags: [] }, 'project');
      const tags = [...new Set(change(tagsOf(row)))];
      if (tags.length > 80)
        throw badRequest('A project can have at most 80 tags. Remove one first.');
      await updateRows(
        transaction,
        'identity_project',
        { id: row.id },
        { tags: JSON.stringify(tags) },
      );
      return tags;
    });

  return [
    route.get('/v3/projects/:project_id/tags', {
      policy: 'identity:list_project_tags',
      target: targetOf,
      handle: async (request) => ({
        body: {
          tags: tagsOf(await theProject(request)),
          links: { self: `${request.baseUrl}${request.url}`, next: null, previous: null },
        },
      }),
    }),
    route.put('/v3/projects/:project_id/tags', {
      policy: 'identity:update_project_tags',
      body: Type.Object({ tags: fields.tags }),
      target: targetOf,
      handle: async (request) => ({
        body: {
          tags: await setTags(request, () => request.body.tags),
          links: { self: `${request.baseUrl}${request.url}`, next: null, previous: null },
        },
      }),
    }),
    route.delete('/v3/projects/:project_id/tags', {
      policy: 'identity:delete_project_tags',
      target: targetOf,
      handle: async (request) => {
        await setTags(request, () => []);
        return { status: 204 };
      },
    }),
    route.get('/v3/projects/:project_id/tags/:tag', {
      policy: 'identity:get_project_tag',
      target: targetOf,
      handle: async (request) => {
        const tag = parameter(request, 'tag');
        if (!tagsOf(await theProject(request)).includes(tag)) throw notFound('project tag', tag);
        return { status: 204 };
      },
    }),
    route.put('/v3/projects/:project_id/tags/:tag', {
      policy: 'identity:create_project_tag',
      target: targetOf,
      handle: async (request) => {
        const tag = parameter(request, 'tag');
        if (!/^[^,/]{1,255}$/.test(tag))
          throw badRequest('A project tag cannot contain a comma or a slash. Choose another name.');
        await setTags(request, (tags) => [...tags, tag]);
        const self = `${request.baseUrl}${request.url}`;
        return { status: 201, headers: { Location: self } };
      },
    }),
    route.delete('/v3/projects/:project_id/tags/:tag', {
      policy: 'identity:delete_project_tag',
      target: targetOf,
      handle: async (request) => {
        const tag = parameter(request, 'tag');
        await setTags(request, (tags) => {
          if (!tags.includes(tag)) throw notFound('project tag', tag);
          return tags.filter((other) => other !== tag);
        });
        return { status: 204 };
      },
    }),
  ];
}
