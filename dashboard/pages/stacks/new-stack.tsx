/** A new stack: a name and a template; what would be made is told while it is written. */
import { useSignal } from '@preact/signals';
import { pathOf } from '../../api/stacks.ts';
import { createStack, parametersOf, previewStack } from '../../api/templates.ts';
import { operands, option } from '../../command-words.ts';
import { Command } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field } from '../../components/form.tsx';
import { report } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useAnswer } from '../../live/use-answer.ts';
import { go } from '../../routes.ts';
import { Changes } from './changes.tsx';
import { inputOf, missingIn, noDraft } from './draft.ts';
import { TemplateFields } from './template-fields.tsx';

export function NewStack({ close }: { readonly close: () => void }) {
  const name = useSignal('');
  const draft = useSignal(noDraft);
  const isBusy = useSignal(false);
  const { template, values } = draft.value;
  const wanted = inputOf(draft.value);
  const { parameters: _, ...written } = wanted;
  const asked = useAnswer(template.trim() === '' ? undefined : JSON.stringify(written), () =>
    parametersOf(wanted),
  );
  const isWhole = asked.found !== undefined && missingIn(asked.found, values).length === 0;
  const plan = useAnswer(isWhole ? JSON.stringify(wanted) : undefined, () =>
    previewStack(name.value || 'new', wanted),
  );
  const create = async (event: Event) => {
    event.preventDefault();
    isBusy.value = true;
    try {
      go(pathOf(await createStack(name.value, wanted)));
    } catch (error) {
      report(error);
      isBusy.value = false;
    }
  };
  return (
    <Dialog title={w.forms.stack} kind="side broad" close={close}>
      <form onSubmit={create}>
        <Field
          label={p.stacks.name}
          value={name.value}
          set={(value) => (name.value = value)}
          focus
          required
        />
        <TemplateFields draft={draft} parameters={asked.found} refusal={asked.refusal} />
        <Changes of={plan.found} refusal={plan.refusal} />
        <Command
          line={[
            ...['openstack', 'stack', 'create', '-t', 'template.yaml'],
            ...Object.entries(values).flatMap(([one, value]) =>
              option('--parameter', `${one}=${value}`),
            ),
            ...['--wait', ...operands(name.value || 'NAME')],
          ]}
          send={() => createStack(name.value, wanted)}
        />
        <button type="submit" class="main" disabled={isBusy.value}>
          {p.stacks.create}
        </button>
      </form>
    </Dialog>
  );
}
