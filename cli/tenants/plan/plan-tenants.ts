/** Compares the file with the cloud. */

import type { Project } from '../file/declarations.ts';
import { volumeFields } from '../file/declarations.ts';
import { limitForm, resourceOf } from '../file/quotas.ts';
import type { TenantsFile } from '../file/tenants-file.ts';
import { formatCounts } from '../file/values.ts';
import type { Cloud } from '../read-cloud.ts';
import { Plan } from './plan.ts';
import { planBuckets } from './plan-buckets.ts';
import { planShares } from './plan-shares.ts';
import { planUsers } from './plan-users.ts';

export interface PlanOptions {
  readonly prune?: boolean | undefined;
  /** The user who makes the calls, and must not be pruned. */
  readonly user?: string | undefined;
}

/** Every cloud has these projects. */
const builtIn = ['admin', 'demo'];

export function planTenants(file: TenantsFile, cloud: Cloud, options: PlanOptions): Plan {
  const plan = new Plan(file, cloud, options.prune === true);
  const { projects = new Map<string, Project>() } = file.tenants;
  for (const [name, project] of projects) {
    planProject(plan, name, project);
    planVolumes(plan, name, project);
    planShares(plan, name, project);
  }
  for (const [name, { buckets, volumes, shares, iamUsers }] of cloud.projects) {
    const isUnused =
      builtIn.includes(name) && !(buckets?.size || volumes?.size || shares?.size || iamUsers?.size);
    if (!projects.has(name) && !isUnused) plan.omitted.push(`project ${name}`);
  }
  planUsers(plan, options.user);
  planBuckets(plan);
  return plan;
}

function planProject(plan: Plan, name: string, { quotas }: Project): void {
  const { cloud, file } = plan;
  if (name === 'service')
    plan.refuse(
      file.tenants.projects,
      name,
      'the cloud keeps its own data in the project service. Choose another name',
    );
  const present = cloud.projects.get(name);
  if (present === undefined && /^(AUTH_)?[\da-f]{32}$/.test(name))
    plan.refuse(file.tenants.projects, name, `${name} is an ID. Write the name of the project`);
  const limits: Record<string, number | null> = {};
  const details: string[] = [];
  for (const [key, wanted] of quotas ?? []) {
    const resource = resourceOf(key);
    const byDefault = cloud.defaults[resource] ?? -1;
    const before = present?.quotas?.get(key) ?? byDefault;
    if (!Object.hasOwn(cloud.defaults, resource))
      plan.refuse(quotas, key, `this cloud has no quota ${key}, or does not run its service`);
    if (!resource.startsWith('object.') && wanted !== 'default' && wanted >= 2 ** 31)
      plan.refuse(quotas, key, `${key} is too large. For no limit, write none`);
    if (before === (wanted === 'default' ? byDefault : wanted)) continue;
    limits[resource] = wanted === 'default' ? null : wanted;
    details.push(
      `${key}: ${(present ? [before, wanted] : [wanted]).map(limitForm(key).write).join(' -> ')}`,
    );
  }
  if (present !== undefined && details.length === 0) return;
  plan.changes.push({
    ...{ action: present ? 'change' : 'create', kind: 'project', name, details },
    steps: {
      prepare: async (call) => {
        if (!present)
          cloud.projectIds.set(name, (await call('tenant-project-create', { name })).id);
        if (details.length > 0) await call('quota-set', { name, limits });
      },
    },
  });
}

function planVolumes(plan: Plan, project: string, { volumes }: Project): void {
  const { cloud } = plan;
  const existing = cloud.projects.get(project)?.volumes;
  for (const name of existing?.keys() ?? [])
    if (!volumes?.has(name)) plan.omitted.push(`volume ${project}:${name}`);
  for (const [name, wanted] of volumes ?? []) {
    const present = existing?.get(name);
    if (cloud.ambiguous.has(`${project}:${name}`))
      plan.refuse(
        volumes,
        name,
        `project ${project} has no single volume named ${name}. Rename the others`,
      );
    else if (present === undefined && wanted.size === undefined)
      plan.refuse(volumes, name, `the new volume ${name} needs a size`);
    const { changed, details, asks } = plan.compare(volumeFields, wanted, present);
    if (present !== undefined && details.length === 0) continue;
    const { size, encrypt, retention: retentionS } = changed;
    const snapshots = changed.snapshots && formatCounts(changed.snapshots);
    const settings = { snapshots, retentionS };
    const volume = present && cloud.volumeIds.get(present);
    plan.changes.push({
      ...{ action: present ? 'change' : 'create', kind: 'volume', name: `${project}:${name}` },
      ...{ details, asks },
      steps: {
        widen: async (call) => {
          if (!volume)
            return await call('volume-create', { name, project, size, encrypt, ...settings });
          if (size !== undefined) await call('volume-extend', { volume, size });
          return await call('volume-set', { volume, ...settings });
        },
      },
    });
  }
}
