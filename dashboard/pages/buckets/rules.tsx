/** A table of the rules in a bucket's configuration, with an editor for the whole document. */

import type { ComponentChildren } from 'preact';
import { indentedXml, xmlText } from '../../api/buckets/requests.ts';
import {
  type RuleDocument,
  type RuleKind,
  replaceRule,
  ruleDocumentOf,
  rulesIn,
} from '../../api/buckets/rules.ts';
import { ActionButtons } from '../../components/actions.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import { Section } from '../../components/layout.tsx';
import { displayName } from '../../components/name.tsx';
import { nameColumn, Table } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import type { BucketProps } from './access.tsx';

interface RuleTableProps extends BucketProps {
  readonly kind: RuleKind;
  readonly title: string;
  readonly empty: string;
  /** Column title → the lines that describe a rule. */
  readonly columns: Readonly<Record<string, (rule: Element) => readonly string[]>>;
  readonly form: ComponentChildren;
  /** The form that edits a rule. */
  readonly editor?: (rule: Element) => ComponentChildren;
  /** Shown above the rules, if any is enabled. */
  readonly summary?: ComponentChildren;
}

export function RuleTable(props: RuleTableProps) {
  const { bucket, kind, title, empty, columns, form, editor, summary } = props;
  const [stored, source] = useLoaded(bucket, () => ruleDocumentOf(bucket, kind));
  const rows =
    stored &&
    rulesIn(stored.root).map((rule, at) => ({
      id: String(at + 1),
      name: xmlText(rule, 'ID, Id'),
      rule,
    }));
  return (
    <Section
      title={title}
      actions={
        <ActionButtons
          of={[
            stored !== undefined && {
              label: p.buckets.editXml,
              icon: 'code',
              run: () => showDialog(<XmlEditor {...{ bucket, kind, title, stored }} />),
            },
            { label: p.buckets.addRule, icon: 'add', run: () => showDialog(form) },
          ]}
        />
      }
    >
      {rows?.some(({ rule }) => xmlText(rule, ':scope > Status') === 'Enabled') && summary}
      <Table
        rows={rows}
        source={source}
        empty={['settings', empty]}
        columns={[
          nameColumn('settings'),
          ...Object.entries(columns).map(([heading, lines]) => ({
            title: heading,
            kind: 'long' as const,
            cell: ({ rule }: { readonly rule: Element }) =>
              lines(rule).map((line) => <div key={line}>{line}</div>),
          })),
        ]}
        actions={(row) => [
          editor !== undefined && {
            label: w.edit,
            icon: 'edit',
            isInline: true,
            run: () => showDialog(editor(row.rule)),
          },
          confirmedDelete(displayName(row), w.irreversible, () =>
            replaceRule(bucket, kind, row.rule),
          ),
        ]}
      />
    </Section>
  );
}

type XmlEditorProps = Pick<RuleTableProps, 'bucket' | 'kind' | 'title'> & {
  readonly stored: RuleDocument;
};

function XmlEditor({ bucket, kind, title, stored }: XmlEditorProps) {
  const [, bind, , { text }] = useFields({
    text: stored.root.children.length === 0 ? '' : indentedXml(stored.root),
  });
  const submit = async () => {
    if (text === undefined) return;
    const { root, save } = await ruleDocumentOf(bucket, kind);
    if (!root.isEqualNode(stored.root)) throw new Error(w.changedMeanwhile);
    await save(text);
  };
  return (
    <FormDialog
      title={title}
      kind="side broad"
      button={w.save}
      success={w.saved}
      errors={{ text: ['*'] }}
      submit={submit}
    >
      <Field label="XML" hint={p.buckets.emptyDeletes} {...bind('text')} rows={24} isCode focus />
    </FormDialog>
  );
}
