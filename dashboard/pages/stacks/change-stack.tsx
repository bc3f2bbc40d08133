/** The form that updates a stack. It previews the changes while the user types. */

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type StackDetails, templateOf } from '../../api/stacks.ts';
import { changeStack, changesOf, parametersOf } from '../../api/templates.ts';
import { operands, option } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { FormDialog } from '../../components/form.tsx';
import { report } from '../../components/toasts.tsx';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { Changes } from './changes.tsx';
import { inputOf, noDraft } from './draft.ts';
import { TemplateFields } from './template-fields.tsx';
import { yamlOf } from './yaml.ts';

export function ChangeStack({ stack }: { readonly stack: StackDetails }) {
  const draft = useSignal(noDraft);
  const before = useSignal('');

  useEffect(() => {
    templateOf(stack)
      .then((template) => {
        before.value = yamlOf(template);
        draft.value = { ...draft.value, template: before.value };
      })
      .catch(report);
  }, [stack.id]);
  const { template, values } = draft.value;
  const isLoaded = before.value !== '';
  const { template: text, ...rest } = inputOf(draft.value);
  const input = text === before.value ? rest : { template: text, ...rest };
  const { parameters: _, ...written } = inputOf(draft.value);
  const validation = useDebouncedRequest(
    template.trim() === '' ? undefined : JSON.stringify(written),
    () => parametersOf(inputOf(draft.value)),
  );
  const plan = useDebouncedRequest(
    isLoaded && validation.found !== undefined ? JSON.stringify(input) : undefined,
    () => changesOf(stack, input),
  );
  return (
    <FormDialog
      title={p.stacks.changeIt(stack.name)}
      kind="side broad"
      disabled={plan.isAwaited || plan.found === undefined}
      submit={() => changeStack(stack, input)}
    >
      <TemplateFields
        draft={draft}
        parameters={validation.found}
        refusal={validation.refusal}
        present={stack.parameters}
      />
      <Changes of={plan.found} refusal={plan.refusal} />
      <Commands
        lines={[
          [
            ...['openstack', 'stack', 'update', '--existing'],
            ...(text === before.value ? [] : ['-t', 'template.yaml']),
            ...Object.entries(values).flatMap(([one, value]) =>
              option('--parameter', `${one}=${value}`),
            ),
            ...['--wait', ...operands(stack.name)],
          ],
        ]}
      />
    </FormDialog>
  );
}
