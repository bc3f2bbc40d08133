import type { Identity } from '#cloud/identity';
import { Failure } from '#common';
import type { Handlers } from '../../operator/call-table.ts';
import type { AdminAccess } from '../admin-access.ts';

export function userCalls(
  identity: Identity,
  access: Pick<AdminAccess, 'setPassword' | 'rotate'>,
): Handlers<'user-'> {
  return {
    'user-password': async ({ name, password }) => {
      await access.setPassword(name, password);
    },
    'user-replace-token-keys': () => identity.replaceTokenKeys(),
    'user-rotate-admin': ({ password }) => access.rotate(password),
    'user-create': async (request) => {
      const created = await identity.createUser({ ...request, s3: request.s3 ?? false });
      return {
        id: created.userId,
        name: created.userName,
        project: created.projectName,
        project_id: created.projectId,
        role: created.role,
        ...(created.s3 === undefined
          ? {}
          : { s3: { access_key: created.s3.accessKey, secret_key: created.s3.secretKey } }),
      };
    },
    'user-account': async ({ project }) => {
      const reference = project.replace(/^AUTH_/, '');
      const id = (await identity.hasProject(reference))
        ? reference
        : await identity.projectId(project);
      if (id !== undefined) return `AUTH_${id}`;
      const message = `There is no project ${project}. Give its ID, or its name in the default domain`;
      throw new Failure('missing', 'project-missing', message);
    },
    'user-list': async () => {
      const users = await identity.listUsers();
      return users.map((user) => ({
        id: user.userId,
        name: user.userName,
        enabled: user.enabled,
        projects: user.projects,
      }));
    },
  };
}
