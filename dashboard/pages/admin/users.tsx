/** Everybody who can log in. */
import { useSignal } from '@preact/signals';
import { createPerson, enableUser, type User } from '../../api/identity.ts';
import { who } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Copied } from '../../components/copied.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { matches } from '../../components/filter.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { State } from '../../components/state.tsx';
import { p } from '../../i18n/pages.ts';

/** Without letters that look like others. */
const letters = 'abcdefghijkmnpqrstuvwxyz23456789';

const newPassword = (): string =>
  [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => letters[byte % letters.length])
    .join('');

export function Users({ users }: { readonly users: readonly User[] }) {
  const name = useSignal('');
  const made = useSignal<{ readonly name: string; readonly password: string } | undefined>(
    undefined,
  );
  const shown = users.filter((user) => matches(user.name));
  const create = async () => {
    const password = newPassword();
    await createPerson(name.value, password);
    made.value = { name: name.value, password };
    name.value = '';
  };
  return (
    <section class="wide">
      <h2>{p.identity.accounts}</h2>
      <ul class="rows">
        {shown.slice(0, shownMax).map(({ id, name: of, enabled }) => (
          <li key={id}>
            <span>
              <Name of={of} /> {!enabled && <State word={p.identity.shutOut} kind="off" />}
            </span>
            {id !== who.value?.user.id && (
              <Button
                label={enabled ? p.identity.shutOutWho(of) : p.identity.letInWho(of)}
                do={() => enableUser(id, !enabled)}
              >
                {enabled ? p.identity.shut : p.identity.letIn}
              </Button>
            )}
          </li>
        ))}
      </ul>
      <More of={shown} />
      <InlineForm button={p.identity.createPerson} do={create} disabled={name.value === ''}>
        <Field
          label={p.identity.newPerson}
          value={name.value}
          set={(value) => (name.value = value)}
        />
      </InlineForm>
      {made.value !== undefined && (
        <Dialog
          title={p.identity.passwordOf(made.value.name)}
          kind="middle"
          close={() => (made.value = undefined)}
        >
          <p>{p.identity.passwordWhy}</p>
          <Copied text={made.value.password} />
        </Dialog>
      )}
    </section>
  );
}
