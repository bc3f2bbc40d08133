/** Projects, with their members and quotas. */

import { useRef } from 'preact/hooks';
import {
  addMember,
  createProject,
  deleteProject,
  type Membership,
  memberships,
  type Project,
  projects,
  removeMember,
  roles,
  users,
} from '../../api/identity.ts';
import { resourcesOf } from '../../api/project-resources.ts';
import { setComputeQuotas } from '../../api/quotas.ts';
import { currentSession, isStorageOnly } from '../../api/session.ts';
import { inSteps, type Step } from '../../api/steps.ts';
import { operands, option } from '../../command-arguments.ts';
import { Affected } from '../../components/affected.tsx';
import { Commands } from '../../components/command.tsx';
import { Copyable } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import {
  Field,
  FieldError,
  plainOptions,
  Select,
  splitList,
  useFields,
} from '../../components/fields.tsx';
import { confirmAction, Form, FormDialog, nameErrors } from '../../components/form.tsx';
import { DetailList, Page } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { EnabledState } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { inlineName, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { showQuotaForm } from './quota-form.tsx';

/** The cloud keeps its own resources in the projects `admin` and `service`. */
const isDeletable = ({ id, name, domain_id }: Project): boolean =>
  id !== currentSession.value?.project?.id &&
  !(['admin', 'service'].includes(name) && domain_id === 'default');

export function Projects() {
  const members = Map.groupBy(useCollection(memberships) ?? [], ({ project }) => project);
  return (
    <Page title={w.nav.projects} create={{ label: w.forms.project, form: <NewProject /> }}>
      <LoadProblem of={memberships} />
      <Table<Project>
        rows={useCollection(projects)}
        source={projects}
        hasFilter
        columns={[
          nameColumn('project'),
          { title: w.status, cell: (row) => <EnabledState isEnabled={row.enabled} /> },
          {
            title: p.identity.members,
            cell: ({ id }) => (
              <Name of={[...new Set(members.get(id)?.map(({ user }) => user.name))].join(', ')} />
            ),
          },
          textColumn(p.stacks.description, (row) => row.description),
        ]}
        actions={(project) => [
          {
            label: p.identity.members,
            icon: 'users',
            isInline: true,
            run: () => showDialog(<Members project={project} />),
          },
          {
            label: p.identity.limits,
            icon: 'usage',
            isInline: true,
            run: async () => showQuotaForm(project),
          },
          {
            label: w.delete,
            icon: 'delete',
            isInline: true,
            isDangerous: true,
            run: () => askToDelete(project),
            disabled: !isDeletable(project),
          },
        ]}
      />
    </Page>
  );
}

async function askToDelete({ id, name }: Project): Promise<void> {
  const [{ buckets, volumes, servers }, all] = await Promise.all([
    resourcesOf(id),
    memberships.get(),
  ]);
  const members = new Set(all.filter(({ project }) => project === id).map(({ user }) => user.name));
  const warning = (
    <>
      <p>{p.identity.deleteWhy}</p>
      <Affected label={w.nav.buckets} names={buckets} />
      <Affected label={w.nav.volumes} names={volumes} />
      <Affected label={w.nav.servers} names={servers} />
      <Affected label={p.identity.members} names={[...members]} />
    </>
  );
  confirmAction(w.deleteNamed(name), warning, () => deleteProject(id));
}

function askToRemove(row: Membership, project: Project): void {
  const { user, role } = row;
  const warning = (
    <>
      <p>{p.identity.removeWhy(inlineName(user.name), role.name, inlineName(project.name))}</p>
      {user.id === currentSession.value?.user.id && <p class="problem">{p.identity.ownRole}</p>}
    </>
  );
  confirmAction(p.identity.removeRole, warning, () => removeMember(row));
}

export const RoleSelect = (bound: {
  readonly value: string;
  readonly set: (role: string) => void;
}) => (
  <Select
    label={p.identity.role}
    hint={p.hints.role}
    options={plainOptions(useCollection(roles)?.map(({ name }) => name) ?? [bound.value])}
    {...bound}
  />
);

function NewProject() {
  const [{ name, members, role, instances }, bind] = useFields({
    name: '',
    members: '',
    role: 'member',
    instances: '',
  });
  const created = useRef(new Map<string, string>()).current;
  const submit = async () => {
    const all = await users.get();
    const project = () => created.get(name) ?? '';
    const grants = splitList(members).map((member): Step => {
      const user = all.find((one) => one.name === member);
      if (user === undefined) throw new FieldError('members', p.identity.unknown(member));
      return [`${p.identity.role} (${member})`, () => addMember(project(), user.id, role)];
    });
    await inSteps([
      [w.project, async () => created.set(name, project() || (await createProject(name)))],
      ...grants,
      instances !== '' && [
        p.identity.serversMax,
        () => setComputeQuotas(project(), { instances: Number(instances) }),
      ],
    ]);
  };
  const shown = name || 'NAME';
  return (
    <FormDialog title={w.forms.project} submit={submit} errors={{ name: nameErrors }}>
      <Field label={w.name} hint={p.hints.projectName} {...bind('name')} focus required />
      <Field label={p.identity.with} hint={p.hints.members} {...bind('members')} />
      <RoleSelect {...bind('role')} />
      {!isStorageOnly() && (
        <Field
          label={p.identity.serversMax}
          hint={p.hints.firstLimit}
          type="number"
          min={0}
          {...bind('instances')}
        />
      )}
      <Commands
        lines={[
          ['openstack', 'project', 'create', ...operands(shown)],
          ...splitList(members).map((member) => [
            'openstack',
            'role',
            'add',
            ...option('--project', shown),
            ...option('--user', member),
            ...operands(role),
          ]),
          ...(instances
            ? [
                [
                  'openstack',
                  'quota',
                  'set',
                  ...option('--instances', instances),
                  ...operands(shown),
                ],
              ]
            : []),
        ]}
        send={() => createProject(name)}
      />
    </FormDialog>
  );
}

function Members({ project }: { readonly project: Project }) {
  const rows = useCollection(memberships)
    ?.filter((one) => one.project === project.id)
    .map((one) => ({ ...one, name: one.user.name }));
  const [{ user, role }, bind] = useFields({ user: '', role: 'member' });
  // Administrators who removed their own role here could not give it back.
  const isOwn = (row: Membership) =>
    row.user.id === currentSession.value?.user.id &&
    project.id === currentSession.value.project?.id;
  return (
    <Dialog title={project.name}>
      <DetailList of={{ ID: <Copyable text={project.id} /> }} />
      <Table<Membership>
        rows={rows}
        empty={['users', p.identity.noMembers]}
        columns={[nameColumn('user'), textColumn(p.identity.role, (row) => row.role.name)]}
        actions={(row) => [
          !isOwn(row) && {
            label: p.cloud.takeOut,
            isInline: true,
            run: () => askToRemove(row, project),
          },
        ]}
      />
      <Form isInline button={p.identity.add} submit={() => addMember(project.id, user, role)}>
        <Select
          label={p.cloud.who}
          hint={p.hints.member}
          options={useCollection(users) ?? []}
          {...bind('user')}
          required
        />
        <RoleSelect {...bind('role')} />
      </Form>
    </Dialog>
  );
}
