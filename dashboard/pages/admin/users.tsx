/** Users. Passwords are generated, and shown once. */

import { useRef } from 'preact/hooks';
import {
  addMember,
  createUser,
  deleteUser,
  memberships,
  projects,
  type User,
  updateUser,
  users,
} from '../../api/identity.ts';
import { currentSession } from '../../api/session.ts';
import { inSteps } from '../../api/steps.ts';
import { Affected } from '../../components/affected.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { Field, Select, useFields } from '../../components/fields.tsx';
import { confirmAction, confirmedDelete, FormDialog, nameErrors } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { EnabledState } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { StopsWith } from '../access/holdings.tsx';
import { RoleSelect } from './projects.tsx';

/** 32 characters that cannot be mistaken for each other. */
const alphabet = 'abcdefghijkmnpqrstuvwxyz23456789';

const newPassword = (): string =>
  Array.from(
    crypto.getRandomValues(new Uint8Array(16)),
    (byte) => alphabet[byte % alphabet.length],
  ).join('');

const showPassword = (name: string, password: string) =>
  showDialog(
    <Dialog title={p.identity.passwordOf(name)} kind="middle">
      <p>{p.identity.passwordWhy}</p>
      <CodeBlock text={password} />
    </Dialog>,
  );

async function resetPassword({ id, name }: User): Promise<void> {
  const password = newPassword();
  await updateUser(id, { password });
  showPassword(name, password);
}

export function Users() {
  const assigned = Map.groupBy(useCollection(memberships) ?? [], ({ user }) => user.id);
  const names = new Map(useCollection(projects)?.map(({ id, name }) => [id, name]));
  const rolesOf = ({ id }: User) =>
    assigned
      .get(id)
      ?.map(({ project, role }) => `${names.get(project) ?? project}: ${role.name}`) ?? [];
  const warning = (user: User, text: string) => (
    <>
      <p>{text}</p>
      <Affected label={p.identity.roles} names={rolesOf(user)} />
      <StopsWith user={user.id} />
    </>
  );
  return (
    <Page title={w.nav.users} create={{ label: w.forms.user, form: <NewUser /> }}>
      <p class="muted">
        {p.access.iamUsersElsewhere} <a href="/access/iam">{p.access.iamUsers}</a>.
      </p>
      <Table<User>
        rows={useCollection(users)}
        source={users}
        hasFilter
        columns={[
          nameColumn('user'),
          {
            title: w.status,
            sort: (row) => Number(row.enabled),
            cell: (row) => <EnabledState isEnabled={row.enabled} />,
          },
          textColumn(p.identity.roles, (row) => rolesOf(row).join(', ')),
        ]}
        actions={(user) =>
          user.id === currentSession.value?.user.id
            ? []
            : [
                {
                  label: user.enabled ? w.disable : w.enable,
                  isInline: true,
                  run: () =>
                    user.enabled
                      ? confirmAction(
                          `${w.disable} ${user.name}`,
                          warning(user, p.identity.disableWhy(user.name)),
                          () => updateUser(user.id, { enabled: false }),
                        )
                      : updateUser(user.id, { enabled: true }),
                },
                {
                  label: p.identity.resetPassword,
                  icon: 'key',
                  run: () =>
                    confirmAction(p.identity.resetPassword, p.identity.resetWhy(user.name), () =>
                      resetPassword(user),
                    ),
                },
                confirmedDelete(user.name, warning(user, p.access.deleteIamUserWhy), () =>
                  deleteUser(user.id),
                ),
              ]
        }
      />
    </Page>
  );
}

function NewUser() {
  const [{ name, project, role }, bind] = useFields({ name: '', project: '', role: 'member' });
  const password = useRef(newPassword()).current;
  const created = useRef(new Map<string, string>()).current;
  const submit = async () => {
    const user = () => created.get(name) ?? '';
    await inSteps([
      [p.cloud.who, async () => created.set(name, user() || (await createUser(name, password)))],
      project !== '' && [p.identity.role, () => addMember(project, user(), role)],
    ]);
    showPassword(name, password);
  };
  return (
    <FormDialog title={w.forms.user} submit={submit} errors={{ name: nameErrors }}>
      <Field label={w.name} hint={p.hints.userName} {...bind('name')} focus required />
      <Select
        label={w.project}
        hint={p.hints.userProject}
        options={[{ id: '', name: w.none }, ...(useCollection(projects) ?? [])]}
        {...bind('project')}
      />
      {project && <RoleSelect {...bind('role')} />}
    </FormDialog>
  );
}
