/** The form of a new secret: a name, and what nobody else may read. */
import { useSignal } from '@preact/signals';
import { storeSecret, typeOf } from '../../api/secrets.ts';
import { option } from '../../command-words.ts';
import { Command } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field } from '../../components/form.tsx';
import { report } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

const dayMs = 86_400_000;
/** The cloud takes what is still to come, by its own clock. */
const tomorrow = (): string => new Date(Date.now() + dayMs).toISOString().slice(0, 10);

export function NewSecret({ close }: { readonly close: () => void }) {
  const name = useSignal('');
  const text = useSignal('');
  const ends = useSignal('');
  const isBusy = useSignal(false);
  const type = typeOf(text.value);
  const wanted = { name: name.value, type, ends: ends.value };
  const store = async (event: Event) => {
    event.preventDefault();
    isBusy.value = true;
    try {
      await storeSecret({ ...wanted, text: text.value });
      close();
    } catch (error) {
      report(error);
      isBusy.value = false;
    }
  };
  return (
    <Dialog title={w.forms.secret} close={close}>
      <form onSubmit={store}>
        <Field
          label={p.secrets.name}
          value={name.value}
          set={(value) => (name.value = value)}
          focus
          required
        />
        <Field
          label={p.secrets.text}
          hint={p.secrets.textHint}
          value={text.value}
          set={(value) => (text.value = value)}
          rows={5}
          isCode
          required
        />
        <Field
          label={p.secrets.endsOn}
          type="date"
          min={tomorrow()}
          value={ends.value}
          set={(value) => (ends.value = value)}
        />
        {/* What is secret stays out of the shell's history. */}
        <Command
          line={[
            ...['openstack', 'secret', 'store', ...option('--name', name.value || 'NAME')],
            ...['--secret-type', type, '--payload-content-type', 'text/plain'],
            ...(ends.value === '' ? [] : ['--expiration', ends.value]),
            ...['--file', 'secret.txt'],
          ]}
          send={() => storeSecret({ ...wanted, text: '…' })}
        />
        <button type="submit" class="main" disabled={isBusy.value}>
          {p.secrets.store}
        </button>
      </form>
    </Dialog>
  );
}
