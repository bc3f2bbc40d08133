/** Projects, users and role assignments. */
import { Collection, type Named } from '../live/collection.ts';
import { call } from './http.ts';

const root = '/api/identity/v3';

export interface Project extends Named {
  readonly description: string;
  readonly domain_id: string;
  readonly enabled: boolean;
}

export interface User extends Named {
  readonly enabled: boolean;
}

export interface Membership {
  readonly id: string;
  readonly user: Named;
  readonly role: Named;
  readonly project: string;
}

export const projects = new Collection<Project>(
  async () => (await call<{ projects: readonly Project[] }>(`${root}/projects`)).projects,
);

export const users = new Collection<User>(
  async () => (await call<{ users: readonly User[] }>(`${root}/users`)).users,
);

interface Assignment {
  readonly role: Named;
  readonly user?: Named;
  readonly scope: { readonly project?: Named };
}

export const memberships = new Collection<Membership>(async () => {
  const path = `${root}/role_assignments?include_names=true`;
  const { role_assignments } = await call<{ role_assignments: readonly Assignment[] }>(path);
  return role_assignments.flatMap(({ role, user, scope: { project } }) =>
    user === undefined || project === undefined
      ? []
      : [{ id: `${project.id} ${user.id} ${role.id}`, user, role, project: project.id }],
  );
});

const touch = (): void => {
  for (const one of [projects, users, memberships]) one.touch();
};

export const roles = new Collection<Named>(
  async () => (await call<{ roles: readonly Named[] }>(`${root}/roles`)).roles,
);

const roleOf = (project: string, user: string, role: string): string =>
  `${root}/projects/${project}/users/${user}/roles/${role}`;

export async function addMember(project: string, user: string, roleName: string): Promise<void> {
  const role = (await roles.get()).find(({ name }) => name === roleName);
  await call(roleOf(project, user, role?.id ?? roleName), { method: 'PUT' });
  touch();
}

export async function removeMember({ project, user, role }: Membership): Promise<void> {
  await call(roleOf(project, user.id, role.id), { method: 'DELETE' });
  touch();
}

export async function createProject(name: string): Promise<string> {
  const body = { project: { name } };
  const created = await call<{ project: Project }>(`${root}/projects`, { method: 'POST', body });
  touch();
  return created.project.id;
}

export async function createUser(name: string, password: string): Promise<string> {
  const body = { user: { name, password } };
  const created = await call<{ user: User }>(`${root}/users`, { method: 'POST', body });
  touch();
  return created.user.id;
}

export const updateUser = (
  id: string,
  user: { readonly enabled?: boolean; readonly password?: string },
): Promise<unknown> => call(`${root}/users/${id}`, { method: 'PATCH', body: { user } });

export const deleteUser = (id: string): Promise<void> =>
  call(`${root}/users/${id}`, { method: 'DELETE' });

export async function deleteProject(id: string): Promise<void> {
  await call(`${root}/projects/${id}`, { method: 'DELETE' });
  touch();
}
