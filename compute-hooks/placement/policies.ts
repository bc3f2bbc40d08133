/** Placement's policy rules. All are for administrators, except a project's own usage. */
import type { PolicyRules } from '#core/api';

const names = `
  resource_providers:list resource_providers:create resource_providers:show resource_providers:update resource_providers:delete
  resource_classes:list resource_classes:create resource_classes:show resource_classes:update resource_classes:delete
  resource_providers:inventories:list resource_providers:inventories:create resource_providers:inventories:show
  resource_providers:inventories:update resource_providers:inventories:delete
  resource_providers:aggregates:list resource_providers:aggregates:update resource_providers:usages
  resource_providers:traits:list resource_providers:traits:update resource_providers:traits:delete
  resource_providers:allocations:list traits:list traits:show traits:update traits:delete
  allocations:manage allocations:list allocations:update allocations:delete allocation_candidates:list reshaper:reshape`;

export const placementRules: PolicyRules = {
  ...Object.fromEntries(
    names
      .trim()
      .split(/\s+/)
      .map((name) => [`placement:${name}`, 'role:admin']),
  ),
  'placement:usages': 'role:admin or (role:reader and project_id:%(project_id)s)',
};
