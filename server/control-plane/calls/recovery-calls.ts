import { Failure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { Recovery } from '#core/recovery/recovery';
import type { ControlCore } from '../core.ts';

export function recoveryCalls(
  recovery: Recovery,
  { identity }: Pick<ControlCore, 'identity'>,
): Handlers<'recovery-'> {
  const projectIdOf = async (idOrName: string): Promise<string> => {
    const id = (await identity.hasProject(idOrName))
      ? idOrName
      : await identity.projectId(idOrName);
    if (id !== undefined) return id;
    throw new Failure(
      'missing',
      'no-such-project',
      `There is no project ${idOrName}. List the projects with openstack project list`,
    );
  };
  return {
    'recovery-list': () => recovery.report(),
    'recovery-repair': () => recovery.repair(),
    'recovery-release': (args) => recovery.decide('release', args.ids ?? undefined),
    'recovery-cancel': (args) => recovery.decide('cancel', args.ids ?? undefined),
    'recovery-adopt': async ({ ids, project }) => {
      const projectId = project === undefined ? undefined : await projectIdOf(project);
      return await recovery.adopt(ids, { projectId, userId: 'operator' });
    },
    'recovery-delete': (args) => recovery.delete(args.ids ?? undefined),
    'recovery-finish': (args) => recovery.finish(args),
  };
}
