/** The form for a new stack. It previews the resources while the user types. */

import { useSignal } from '@preact/signals';
import { pathOf } from '../../api/stacks.ts';
import { createStack, parametersOf, previewStack } from '../../api/templates.ts';
import { operands, option } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { Field } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { go } from '../../routes.ts';
import { Changes } from './changes.tsx';
import { inputOf, missingIn, noDraft } from './draft.ts';
import { TemplateFields } from './template-fields.tsx';

export function NewStack() {
  const name = useSignal('');
  const draft = useSignal(noDraft);

  const { template, values } = draft.value;
  const input = inputOf(draft.value);
  const { parameters: _, ...written } = input;
  const validation = useDebouncedRequest(
    template.trim() === '' ? undefined : JSON.stringify(written),
    () => parametersOf(input),
  );
  const isWhole =
    validation.found !== undefined && missingIn(validation.found, values).length === 0;
  const plan = useDebouncedRequest(isWhole ? JSON.stringify(input) : undefined, () =>
    previewStack(name.value || 'new', input),
  );
  return (
    <FormDialog
      title={w.forms.stack}
      kind="side broad"
      errors={{ name: ['stack_name', 'stack-exists'] }}
      submit={async () => go(pathOf(await createStack(name.value, input)))}
    >
      <Field
        label={w.name}
        hint={p.hints.stackName}
        name="name"
        value={name.value}
        set={(value) => (name.value = value)}
        focus
        required
      />
      <TemplateFields draft={draft} parameters={validation.found} refusal={validation.refusal} />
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
        send={() => createStack(name.value, input)}
      />
    </FormDialog>
  );
}
