/** Compares the file's targets with the cloud's, which alone knows their secrets. */
import { isFailure } from '#common/failure';
import type { Call } from '../connection.ts';
import { changeOf, type Target } from '../file/targets.ts';
import type { Change } from './order.ts';
import type { Plan } from './plan.ts';

const fieldNames: Readonly<Record<string, string>> = {
  timeoutMs: 'timeout',
  auditSinceUs: 'audit',
  privateKey: 'key',
};

export async function planTargets(plan: Plan, call: Call): Promise<void> {
  const { targets: wanted } = plan.file.tenants;
  for (const name of plan.cloud.targets.keys()) {
    const target = wanted?.get(name);
    if (target === null) plan.changes.push(removal(name));
    else if (target === undefined) plan.omitted.push(`target ${name}`);
  }
  const compared = [...(wanted ?? [])].map(async ([name, target]) => {
    try {
      return target === null ? [] : await compare(plan, call, { name, target });
    } catch (error) {
      if (!isFailure(error, 'invalid')) throw error;
      plan.refuse(wanted, name, error.sentence);
      return [];
    }
  });
  plan.changes.push(...(await Promise.all(compared)).flat());
}

const removal = (name: string): Change => ({
  ...{ action: 'remove', kind: 'target', name },
  asks: ['the events of the rules that name it are lost'],
  steps: { narrow: (call) => call('target-remove', { name }) },
});

async function compare(
  plan: Plan,
  call: Call,
  { name, target }: { readonly name: string; readonly target: Target },
): Promise<Change[]> {
  const change = changeOf(name, target);
  const { changed, problem } = await call('target-compare', change);
  if (changed.length === 0) return [];
  for (const project of target.projects ?? [])
    if (!/^(\*|[\da-f]{32})$/.test(project) && !plan.hasProject(project))
      plan.refuse(target, 'projects', `there is no project ${project}. Add it to the file`);
  return [
    {
      ...{ action: plan.cloud.targets.has(name) ? 'change' : 'create', kind: 'target', name },
      details: changed.map((field) => fieldNames[field] ?? field),
      // The receiver may start after the cloud, and its events wait for it.
      warning: problem,
      steps: { widen: (send) => send('target-set', change) },
    },
  ];
}
