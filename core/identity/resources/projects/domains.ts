/** Routes of domains, which own projects, users and groups. */
import { sql } from 'kysely';
import Type from 'typebox';
import type { Route } from '#core/api';
import { domainOf, type IdentityCaller } from '../../caller.ts';
import type { IdentityCore } from '../../core.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { refuseImmutable, refuseImmutableRemoval } from '../options.ts';
import { domainRow, domains, domainView, emptyDomain } from './domain-rows.ts';
import { checkedChange } from './own-projects.ts';
import { matchesTags, updatedProject } from './project-rows.ts';

const shared = {
  description: Type.Optional(fields.nullable(fields.text)),
  enabled: Type.Optional(fields.flag),
  tags: Type.Optional(fields.tags),
  options: Type.Optional(fields.options),
};
const create = Type.Object({
  ...shared,
  name: fields.projectName,
  explicit_domain_id: Type.Optional(Type.String({ pattern: '^[a-f0-9]{32}$' })),
});
const known = [...Object.keys(shared), 'name', 'explicit_domain_id'];

export function domainRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return collectionRoutes(core, {
    rows: domains,
    plural: 'domains',
    member: 'domain',
    create,
    update: fields.updateSchema({ ...shared, name: Type.Optional(fields.projectName) }),
    listing: {
      filters: { name: 'text', enabled: 'flag', id: 'text' },
      sortKeys: ['id', 'name', 'enabled'],
      defaultSort: 'name',
    },
    view: domainView,
    target: (row) => ({ target: { domain: row && { id: row.id } } }),
    listTarget: (request) => ({ target: { domain_id: domainOf(request) } }),
    where: (request) => {
      const confinedTo = domainOf(request);
      const all = sql<boolean>`is_domain = 1`;
      return confinedTo === undefined ? [all] : [all, sql<boolean>`id = ${confinedTo}`];
    },
    keep: (view, request) => Array.isArray(view.tags) && matchesTags(view.tags, request.query),
    fresh: (input) =>
      domainRow(core, {
        ...input,
        id: input.explicit_domain_id,
        extra: fields.extraOf(input, known),
      }),
    changed: (before, input) => {
      refuseImmutable(before, input, 'domain');
      return checkedChange(before, updatedProject(before, input, fields.extraOf(input, known)));
    },
    removing: async (row, transaction) => {
      refuseImmutableRemoval(row, 'domain');

      await emptyDomain(transaction, row);
    },
  });
}
