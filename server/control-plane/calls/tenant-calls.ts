/** The calls with which `pileus apply` and `pileus export` read and change tenants. */
import { Failure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import { tenantRoles } from '#core/control/calls/tenant-call-table';
import type { Identity } from '#core/identity';
import { accountOf, isProjectId } from '#proxy/authenticator';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import { serviceProjectName } from '../service-project.ts';
import { findBucket } from './bucket-calls.ts';
import { setGrant } from './bucket-grants.ts';
import { projectsPageMax } from './find-iam-user.ts';
import { summaryOf } from './iam-user-calls.ts';
import { defaultLimits, limitsOf, type QuotaCallParts } from './quota-calls.ts';

interface Parts extends QuotaCallParts {
  readonly identity: Pick<Identity, 'operator' | 'hasPassword' | 'projectId' | 'isProjectOpen'>;
  readonly admin: { readonly username: string; readonly project: string };
  readonly objects: ObjectStore;
}

type TenantCalls = Omit<Handlers<'tenant-'>, 'tenant-volume-list'>;

export function tenantCalls(parts: Parts): TenantCalls {
  const { identity, admin, objects } = parts;
  const { operator } = identity;
  const accountIn = async (project: string) =>
    accountOf((await operator.get('project', project)).id);
  const pathOf = async (project: string, name: string) => ({
    account: await accountIn(project),
    name,
  });
  return {
    'tenant-project-list': async ({ after }) => {
      const projects = await operator.listProjects({ after, limit: projectsPageMax });
      const entries = [];
      for (const { id, name } of projects)
        if (name !== serviceProjectName && (await identity.projectId(name)) === id)
          entries.push({
            id,
            name,
            limits: await limitsOf(parts, id),
            is_disabled: !(await identity.isProjectOpen(id)),
          });
      const next = projects[projectsPageMax - 1];
      return { entries, next, defaults: defaultLimits(parts), administrator: admin.username };
    },
    'tenant-project-create': ({ name }) => operator.ensureProject(name),
    'tenant-iam-list': async ({ project }) => {
      const owner = await operator.get('project', project);
      return (await objects.iamUsers.list(accountOf(owner.id))).map((one) => summaryOf(one, owner));
    },
    'tenant-bucket-list': async ({ project, marker }) =>
      await objects.settings.list(await accountIn(project), marker),
    'tenant-policy-set': async (args) =>
      await objects.settings.setPolicy(await findBucket(parts, args), args.policy, args.isOpened),
    'tenant-public-set': async (args) =>
      await objects.settings.setPublic(await findBucket(parts, args), args),
    'tenant-grant-set': async ({ user, right, ...named }) => {
      const found = await operator.find('user', user);
      const bucket = await findBucket(parts, named);
      await setGrant(parts, bucket, { user: found?.id ?? user, right });
      // A Swift client may have granted by name. An ACL takes no name that has the form of an ID.
      if (found && !isProjectId(found.name))
        await objects.buckets.setGrant(bucket, found.name, 'none');
    },
    'tenant-user-show': async ({ name, iam, password, secrets = [] }) => {
      if (iam !== undefined) {
        const path = await pathOf(iam, name);
        const keys = (await objects.iamUsers.listKeys(path)).map((key) => ({
          ...key,
          project: iam,
        }));
        const { policies, matching } = await objects.iamUsers.compare(path, secrets);
        return { roles: [], keys, policies, matches: { password: false, keys: matching } };
      }
      const matches = {
        password: password !== undefined && (await identity.hasPassword(name, password)),
        keys: await operator.matchingKeys(name, secrets),
      };
      const roles = await operator.listRoles(name);
      return { roles, keys: await operator.listKeys(name, true), policies: {}, matches };
    },
    'tenant-user-create': async ({ name, iam, project }) => {
      if (iam === undefined) await operator.createUser(name, project);
      else await objects.iamUsers.create(await pathOf(iam, name), '', 'none');
    },
    'tenant-role-set': async ({ name, project, role }) => {
      const { id } = await operator.get('user', name);
      if (id === (await operator.find('user', admin.username))?.id) {
        const message = `${name} is the cloud's own administrator. Use \`pileus user role\``;
        throw new Failure('conflict', 'own-administrator', message);
      }
      await operator.setRole(name, project, role, tenantRoles);
    },
    'tenant-user-policy-set': async ({ name, iam, policyName, policy }) => {
      await objects.iamUsers.setPolicy(await pathOf(iam, name), policyName, policy);
    },
    'tenant-key-set': async ({ name, iam, key, keyName, ...terms }) => {
      const change = { ...terms, accessKey: key, name: keyName };
      if (iam === undefined) await operator.setKey(name, change);
      else await objects.iamUsers.setKey(await pathOf(iam, name), change);
    },
  };
}
