import { Failure } from '#common';
import type { Identity } from '#core/identity';
import type { AdminAccess } from '../admin-access.ts';
import type { KeystoneCalls } from './iam-user-calls.ts';

export function userCalls(
  identity: Identity,
  access: Pick<AdminAccess, 'setPassword' | 'rotate'>,
  admin: { readonly username: string; readonly project: string },
): KeystoneCalls {
  const { operator, secondFactors } = identity;
  /** `openrc`, the dashboard's first login and the commands on volumes depend on this user. */
  const unlessAdmin = async (name: string) => {
    const user = await operator.showUser(name);
    if (user.id !== (await operator.find('user', admin.username))?.id) return user;
    const message = `${user.name} is the cloud's own administrator, and must keep its access. To replace its credentials, run \`pileus user rotate-admin\``;
    throw new Failure('conflict', 'own-administrator', message);
  };
  return {
    'user-password': async ({ name, password }) => {
      await access.setPassword(name, password);
    },
    'user-totp-enrol': async ({ name }) => {
      const { id } = await operator.get('user', name);
      const offer = await secondFactors.offer(id);
      return { ...offer, recovery_codes: await secondFactors.enrol(id, offer.secret) };
    },
    'user-totp-reset': async ({ name }) =>
      secondFactors.remove((await operator.get('user', name)).id),
    'user-admin-token': async () => ({
      token: await identity.tokenPastSecondFactor((await operator.get('user', admin.username)).id),
    }),
    'user-replace-token-keys': () => identity.replaceTokenKeys(),
    'user-rotate-admin': ({ password, areExposed }) => access.rotate(password, areExposed),
    'user-create': async ({ newProject, ...request }) => {
      if (newProject === true && (await operator.find('project', request.project)) !== undefined) {
        const message = `Project ${request.project} exists already. To give a new user access to its data, add --project and --role; for another key, see \`pileus user key create --help\``;
        throw new Failure('conflict', 'project-exists', message);
      }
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
    'user-list': ({ after, limit = 10_000 }) => operator.listUsers({ after, limit }),
    'user-show': async ({ name }) => {
      const user = await operator.showUser(name);
      return {
        ...user,
        ...((await secondFactors.isEnrolled(user.id)) && { has_second_factor: true }),
      };
    },
    'user-enable': async ({ name }) => {
      await operator.setEnabled(name, true);
      return await operator.showUser(name);
    },
    'user-disable': async ({ name }) => {
      await operator.setEnabled((await unlessAdmin(name)).id, false);
      return await operator.showUser(name);
    },
    'user-delete': async ({ name }) => {
      const user = await unlessAdmin(name);
      await operator.remove(user.id);
      return user;
    },
    'user-role': async ({ name, project, role }) => {
      const isOwn = (await operator.get('project', project)).name === admin.project;
      if (isOwn && role !== 'admin') await unlessAdmin(name);
      await operator.setRole(name, project, role === 'none' ? undefined : role);
      return await operator.showUser(name);
    },
    'user-key-list': ({ name }) => operator.listKeys(name),
    'user-key-create': ({ name, project, keyName, expiresAtMs, sshKey }) =>
      operator.createKey(name, { project, name: keyName, expiresAtMs, sshKey }),
    'user-key-delete': ({ name, key }) => operator.deleteKey(name, key),
  };
}
