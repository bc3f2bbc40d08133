/** A project's bill for a month: its draft, and the invoice once the month has ended. */

import { draftOf, issueInvoice } from '../../api/usage/costs.ts';
import { ActionButtons, type ActionList } from '../../components/actions.tsx';
import { Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { month } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import { saveAs } from '../../transfers/save.ts';

export const draftActions = (id: string, project: Named): ActionList =>
  ['pdf', 'csv'].map((format) => ({
    label: format.toUpperCase(),
    icon: 'download',
    needs: 'nothing',
    isInline: true,
    run: async () =>
      saveAs(await draftOf(id, project.id, format), `draft-${project.name}-${id}.${format}`),
  }));

interface BillProps {
  readonly project: Named;
  /** The present month first. */
  readonly months: readonly string[];
}

export function Bill({ project, months }: BillProps) {
  const [{ id }, bind] = useFields({ id: months[1] ?? months[0] ?? '' });
  return (
    <FormDialog
      title={`${p.costs.bill}: ${project.name}`}
      button={p.costs.issue}
      kind="middle"
      disabled={id === months[0]}
      submit={() => issueInvoice(id, project.id)}
    >
      <Select
        label={p.usage.month}
        hint={p.costs.issueHint}
        options={months.map((one) => ({ id: one, name: month(new Date(one)) }))}
        {...bind('id')}
      />
      <div class="actions">
        <ActionButtons of={draftActions(id, project)} />
      </div>
    </FormDialog>
  );
}
