/** A project with who works in it, and how many servers they may have. */
import { useSignal } from '@preact/signals';
import { addMember, createProject } from '../../api/identity.ts';
import { quotasOf, setQuotas } from '../../api/quotas.ts';
import { isStorageOnly } from '../../api/session.ts';
import { operands, option } from '../../command-words.ts';
import { Commands } from '../../components/command.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { p } from '../../i18n/pages.ts';
import { usersNamed } from './persons.ts';

const empty = { name: '', members: '', servers: '' };

export function NewProject() {
  const wanted = useSignal(empty);
  const { name, members, servers } = wanted.value;
  const set = (change: Partial<typeof empty>) => {
    wanted.value = { ...wanted.value, ...change };
  };
  const names = members.split(/[\s,]+/).filter(Boolean);
  const create = async () => {
    // Before anything is made.
    const team = await usersNamed(names);
    const id = await createProject(name);
    for (const person of team) await addMember(id, person.id);
    if (servers !== '')
      await setQuotas(id, { ...(await quotasOf(id)), instances: Number(servers) });
    wanted.value = empty;
  };
  return (
    <>
      <InlineForm
        kind="main"
        at="above"
        button={p.identity.createProject}
        do={create}
        disabled={name === ''}
      >
        <Field label={p.identity.newProject} value={name} set={(value) => set({ name: value })} />
        <Field label={p.identity.with} value={members} set={(value) => set({ members: value })} />
        {!isStorageOnly() && (
          <Field
            label={p.identity.serversMax}
            type="number"
            min={-1}
            value={servers}
            set={(value) => set({ servers: value })}
          />
        )}
      </InlineForm>
      <Commands
        lines={[
          ['openstack', 'project', 'create', ...operands(name || 'NAME')],
          ...names.map((one) => [
            ...[
              'openstack',
              'role',
              'add',
              ...option('--project', name || 'NAME'),
              ...option('--user', one),
              'member',
            ],
          ]),
          ...(servers === ''
            ? []
            : [['openstack', 'quota', 'set', '--instances', servers, ...operands(name || 'NAME')]]),
        ]}
        send={() => createProject(name)}
      />
    </>
  );
}
