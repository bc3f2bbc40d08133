/** The control calls behind `pileus recovery …`. */
import { Type } from 'typebox';
import { Failure } from '#common';
import { parseArguments } from '../../control/arguments.ts';
import type { ControlHandler } from '../../control/protocol.ts';
import type { Recovery } from '../../recovery/recovery.ts';
import type { Controller } from '../controller.ts';

const Text = Type.String({ minLength: 1, maxLength: 255 });
const Ids = Type.Array(Text, { minItems: 1, maxItems: 10_000 });
/** Null for all. */
const Some = Type.Object({ ids: Type.Union([Ids, Type.Null()]) });
const Adopt = Type.Object({ ids: Ids, project: Type.Optional(Text) });
const Finish = Type.Object({ force: Type.Boolean() });

export function recoveryCalls(
  recovery: Recovery,
  { identity }: Pick<Controller, 'identity'>,
): Readonly<Record<string, ControlHandler>> {
  const idsIn = (args: unknown) => parseArguments(Some, args).ids ?? undefined;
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
    'recovery-release': (args) => recovery.decide('release', idsIn(args)),
    'recovery-cancel': (args) => recovery.decide('cancel', idsIn(args)),
    'recovery-adopt': async (args) => {
      const { ids, project } = parseArguments(Adopt, args);
      const projectId = project === undefined ? undefined : await projectIdOf(project);
      return await recovery.adopt(ids, { projectId, userId: 'operator' });
    },
    'recovery-delete': (args) => recovery.delete(idsIn(args)),
    'recovery-finish': (args) => recovery.finish(parseArguments(Finish, args)),
  };
}
