/** Compares a project's shares. */
import { type Project, shareFields } from '../file/declarations.ts';
import { formatCounts } from '../file/values.ts';
import type { Make } from './order.ts';
import type { Plan } from './plan.ts';

export function planShares(plan: Plan, project: string, { shares }: Project): void {
  const existing = plan.cloud.projects.get(project)?.shares;
  for (const name of existing?.keys() ?? [])
    if (!shares?.has(name)) plan.omitted.push(`share ${project}:${name}`);
  for (const [name, wanted] of shares ?? []) {
    const present = existing?.get(name);
    const others = [...plan.cloud.projects, ...(plan.file.tenants.projects ?? [])];
    const [owner] = others.find(([other, one]) => other !== project && one.shares?.has(name)) ?? [];
    if (owner !== undefined)
      plan.refuse(shares, name, `project ${owner} has a share named ${name}. Choose another name`);
    else if (present === undefined && wanted.size === undefined)
      plan.refuse(shares, name, `the new share ${name} needs a size`);
    const { changed, details, asks } = plan.compare(shareFields, wanted, present);
    if (present !== undefined && details.length === 0) continue;
    const { size, smb, nfs: networks, encrypt: encrypted } = changed;
    const snapshots = changed.snapshots && formatCounts(changed.snapshots);
    const settings = { name, size, smb, networks, snapshots };
    const kept = present?.nfs?.filter((one) => networks?.includes(one) ?? true);
    const narrows = present && (smb === false || kept?.length !== present.nfs?.length);
    const narrow: Make = (call) =>
      call('share-set', { name, networks: kept, ...(smb === false && { smb }) });
    const widen: Make = (call) =>
      present
        ? call('share-set', settings)
        : call('share-create', { ...settings, project, encrypted });
    plan.changes.push({
      ...{ action: present ? 'change' : 'create', kind: 'share', name: `${project}:${name}` },
      ...{ details, asks, steps: { narrow: narrows ? narrow : undefined, widen } },
    });
  }
}
