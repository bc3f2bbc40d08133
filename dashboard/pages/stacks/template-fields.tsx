/** The fields for a template, its files and its parameters. */

import type { Signal } from '@preact/signals';
import type { Parameters } from '../../api/stack-input.ts';
import { type Dropped, droppedIn } from '../../components/dropped.ts';
import { Field } from '../../components/fields.tsx';
import { report, textOf } from '../../components/toasts.tsx';
import { p } from '../../i18n/pages.ts';
import { FileButton } from '../../transfers/pickers.tsx';
import { type Draft, draftOf, textIn } from './draft.ts';
import { ParameterField } from './parameter-field.tsx';

interface TemplateProps {
  readonly draft: Signal<Draft>;
  readonly parameters: Parameters | undefined;
  readonly refusal: unknown;
  readonly present?: Readonly<Record<string, string>>;
}

/** The API's size limit for a template. */
const bytesMax = 512 * 1024;

export function TemplateFields({ draft, parameters, refusal, present = {} }: TemplateProps) {
  const { template, files, values } = draft.value;
  const read = async (dropped: readonly Dropped[]) => {
    const small = dropped.filter(({ file }) => file.size <= bytesMax);
    const all = await Promise.all(
      small.map(async ({ file, path }) => ({
        path,
        text: textIn(new Uint8Array(await file.arrayBuffer())),
      })),
    );
    const texts = all.flatMap(({ path, text }) => (text === undefined ? [] : [{ path, text }]));
    draft.value = draftOf(texts, draft.value);
    const left = all.filter(({ text }) => text === undefined).map(({ path }) => path);
    if (left.length > 0) throw new Error(p.stacks.notText(left.join(', ')));
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the field inside does the same for who drops nothing.
    <div
      class="stack"
      onDragOver={(event) => event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault();
        droppedIn(event.dataTransfer).then(read).catch(report);
      }}
    >
      <Field
        label={p.stacks.template}
        hint={p.hints.template}
        value={template}
        set={(text) => (draft.value = { ...draft.value, template: text })}
        rows={template === '' ? 6 : 14}
        isCode
        required
      />
      <div class="actions">
        <FileButton label={p.stacks.files} take={(chosen) => read(chosen).catch(report)} />
        {Object.keys(files).length > 0 && <small>{Object.keys(files).join(', ')}</small>}
      </div>
      {refusal !== undefined && <p class="problem">{textOf(refusal)}</p>}
      {Object.entries(parameters ?? {}).map(([name, parameter]) => (
        <ParameterField
          key={name}
          {...{ name, of: parameter, edited: values[name], present: present[name] }}
          set={(value) =>
            (draft.value = { ...draft.value, values: { ...draft.value.values, [name]: value } })
          }
        />
      ))}
    </div>
  );
}
