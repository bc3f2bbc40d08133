/**
 * Applies the renames of a region join to a mapping's result, which would otherwise name the other
 * region's users and projects. The rules cannot be rewritten, since names come from claims.
 */

import { findRows } from '#core/state';
import type { DomainReference } from '../authenticate/references.ts';
import { defaultDomainId } from '../resources/projects/domain-rows.ts';
import type { Db, FormerName, ProviderRow } from '../tables.ts';
import type { MappingResult } from './mapping.ts';

export async function withProviderAliases(
  db: Db,
  provider: Pick<ProviderRow, 'id' | 'domain_id'>,
  mapped: MappingResult,
): Promise<MappingResult> {
  const aliases = await findRows(db, 'identity_provider_alias', { idp_id: provider.id });
  if (aliases.length === 0) return mapped;
  const renamed = (kind: FormerName['kind'], name: string) =>
    aliases.find((alias) => alias.kind === kind && alias.name === name)?.new_name ?? name;
  // Only the default domain is merged, so only names within it can collide.
  const locate = (
    kind: FormerName['kind'],
    name: string,
    domain: DomainReference = { id: provider.domain_id },
  ) =>
    (domain.id === undefined ? domain.name === 'Default' : domain.id === defaultDomainId)
      ? { name: renamed(kind, name), domain }
      : { name, domain: { ...domain, name: domain.name && renamed('domain', domain.name) } };
  const { user, groups, projects } = mapped;
  return {
    ...mapped,
    user:
      user.type === 'local' && user.name !== undefined
        ? { ...user, ...locate('user', user.name, user.domain) }
        : user,
    groups: groups.map(({ name, domain }) => locate('group', name, domain)),
    projects: projects.map(({ name, roles }) => ({ name: locate('project', name).name, roles })),
  };
}
