/** One project: who works in it, and how much it may use. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import {
  addMember,
  deleteProject,
  type Membership,
  type Project,
  removeMember,
} from '../../api/identity.ts';
import { type Quotas, quotaNames, quotasOf, setQuotas } from '../../api/quotas.ts';
import { who } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { Name } from '../../components/name.tsx';
import { report } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { usersNamed } from './persons.ts';

interface CardProps {
  readonly project: Project;
  readonly members: readonly Membership[];
}

/** Images and other things that the cloud keeps for itself are in there. */
const isOfCloud = ({ name, domain_id }: Project): boolean =>
  name === 'service' && domain_id === 'default';

export function ProjectCard({ project, members }: CardProps) {
  const { id, name, description } = project;
  const isLimiting = useSignal(false);
  const isDeleting = useSignal(false);
  return (
    <article class="card">
      <div class="title">
        <h2>
          <Name of={name} />
        </h2>
        <small>{description}</small>
      </div>
      <ul class="rows">
        {members.map((member) => (
          <li key={member.id}>
            <span>
              <Name of={member.user.name} /> <small>{member.role.name}</small>
            </span>
            {/* Whoever takes their own role away could not give it back. */}
            {member.user.id !== who.value?.user.id && (
              <Button
                label={p.identity.remove(member.user.name, member.role.name)}
                do={() => removeMember(member)}
              >
                ✕
              </Button>
            )}
          </li>
        ))}
      </ul>
      <div class="actions below">
        <AddMember project={project} />
        <Button label={p.identity.limitsOf(name)} do={() => (isLimiting.value = true)}>
          {p.identity.limits}
        </Button>
        {id !== who.value?.project?.id && !isOfCloud(project) && (
          <Button kind="danger" label={p.images.delete(name)} do={() => (isDeleting.value = true)}>
            {w.delete}
          </Button>
        )}
      </div>
      {isDeleting.value && (
        <Dialog
          title={p.images.delete(name)}
          kind="middle"
          close={() => (isDeleting.value = false)}
        >
          <p>{p.identity.deleteWhy}</p>
          <Button kind="danger" do={() => deleteProject(id)}>
            {p.images.delete(name)}
          </Button>
        </Dialog>
      )}
      {isLimiting.value && <Limits project={project} close={() => (isLimiting.value = false)} />}
    </article>
  );
}

/** The list of names that fields for somebody's name offer. */
export const everybody = 'everybody';

function AddMember({ project }: Pick<CardProps, 'project'>) {
  const name = useSignal('');
  const add = async () => {
    for (const { id } of await usersNamed([name.value])) await addMember(project.id, id);
    name.value = '';
  };
  return (
    <InlineForm button={p.identity.add} do={add} disabled={name.value === ''}>
      <input
        type="text"
        aria-label={p.identity.addTo(project.name)}
        placeholder={p.identity.addSomebody}
        list={everybody}
        value={name.value}
        onInput={(event) => (name.value = event.currentTarget.value)}
      />
    </InlineForm>
  );
}

interface LimitsProps {
  readonly project: Project;
  readonly close: () => void;
}

function Limits({ project, close }: LimitsProps) {
  const quotas = useSignal<Quotas | undefined>(undefined);
  useEffect(() => {
    quotasOf(project.id)
      .then((found) => {
        quotas.value = found;
      })
      .catch(report);
  }, []);
  const known = quotas.value;
  if (known === undefined) return null;
  return (
    <Dialog title={p.identity.limitsOf(project.name)} close={close}>
      {quotaNames
        .filter((name) => known[name] !== undefined)
        .map((name) => (
          <Field
            key={name}
            label={p.identity.quotas[name]}
            type="number"
            min={-1}
            value={String(known[name])}
            set={(value) => (quotas.value = { ...known, [name]: Number(value) })}
          />
        ))}
      <small>{p.identity.noLimit}</small>
      <Button kind="main" do={() => setQuotas(project.id, known).then(close)}>
        {p.identity.setLimits}
      </Button>
    </Dialog>
  );
}
