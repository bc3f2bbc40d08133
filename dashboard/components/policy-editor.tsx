/** A policy editor. It checks the syntax while typing; the server validates the rest on saving. */

import { w } from '../i18n/index.ts';
import { p } from '../i18n/pages.ts';
import { ActionButtons } from './actions.tsx';
import { Field, useFields } from './fields.tsx';
import { Form } from './form.tsx';
import { textOf } from './toasts.tsx';

interface PolicyEditorProps {
  readonly stored: string;
  readonly save: (text: string) => Promise<unknown>;
  /** Label → a document to start from. */
  readonly templates?: Readonly<Record<string, string>>;
}

function syntaxErrorIn(text: string): string | undefined {
  if (text.trim() === '') return undefined;
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return p.buckets.invalidJson(textOf(error));
  }
}

export function PolicyEditor({ stored, save, templates = {} }: PolicyEditorProps) {
  const [{ text }, bind, , changed] = useFields({
    text:
      stored.includes('\n') || stored === '' || syntaxErrorIn(stored)
        ? stored
        : JSON.stringify(JSON.parse(stored), null, 2),
  });
  const error = syntaxErrorIn(text);
  return (
    <Form
      button={p.buckets.setPolicy}
      success={w.saved}
      errors={{ text: ['*'] }}
      disabled={error !== undefined}
      submit={async () => changed.text !== undefined && (await save(text))}
      secondary={
        text.trim() === '' && (
          <ActionButtons
            of={Object.entries(templates).map(([label, template]) => ({
              label,
              icon: 'code',
              run: () => bind('text').set(template),
            }))}
          />
        )
      }
    >
      <Field
        label={p.buckets.policyJson}
        hint={p.buckets.emptyDeletes}
        {...bind('text')}
        rows={Math.min(24, Math.max(6, text.split('\n').length + 1))}
        isCode
      />
      {error && (
        <p class="field-error" role="status">
          {error}
        </p>
      )}
    </Form>
  );
}
