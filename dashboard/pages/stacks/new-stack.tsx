/** The form for a new stack. It previews the resources while the user types. */

import { useSignal } from '@preact/signals';
import { pathOf } from '../../api/stacks.ts';
import { createStack, parametersOf, previewStack } from '../../api/templates.ts';
import { operands, option } from '../../command-words.ts';
import { Commands } from '../../components/command.tsx';
import { Field } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { w } from '../../i18n/index.ts';
import { useAnswer } from '../../live/use-answer.ts';
import { go } from '../../routes.ts';
import { Changes } from './changes.tsx';
import { inputOf, missingIn, noDraft } from './draft.ts';
import { TemplateFields } from './template-fields.tsx';

export function NewStack() {
  const name = useSignal('');
  const draft = useSignal(noDraft);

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
  return (
    <FormDialog
      title={w.forms.stack}
      kind="side broad"
      errors={{ name: /stack name|already exists/i }}
      submit={async () => go(pathOf(await createStack(name.value, wanted)))}
    >
      <Field
        label={w.name}
        name="name"
        value={name.value}
        set={(value) => (name.value = value)}
        focus
        required
      />
      <TemplateFields draft={draft} parameters={asked.found} refusal={asked.refusal} />
      <Changes of={plan.found} refusal={plan.refusal} />
      <Commands
        lines={[
          [
            ...['openstack', 'stack', 'create', '-t', 'template.yaml'],
            ...Object.entries(values).flatMap(([one, value]) =>
              option('--parameter', `${one}=${value}`),
            ),
            ...['--wait', ...operands(name.value || 'NAME')],
          ],
        ]}
        send={() => createStack(name.value, wanted)}
      />
    </FormDialog>
  );
}
