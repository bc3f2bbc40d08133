/** The list of invoices. */

import { type Invoice, invoicesOf, pdfOf } from '../../api/usage/invoices.ts';
import { Section } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { Table, textColumn, timeColumn } from '../../components/table.tsx';
import { money, month, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLocalCollection } from '../../live/use-local-collection.ts';
import { saveAs } from '../../transfers/save.ts';
import { useProjectNames } from '../admin/project-names.ts';

const ProjectName = ({ id }: { readonly id: string }) => <Name of={useProjectNames()(id)} />;

export function Invoices({ project }: { readonly project: string | undefined }) {
  const own = useLocalCollection(() => invoicesOf(project), `${project}`);
  const found = useCollection(own);
  if (found?.length === 0) return null;
  return (
    <Section title={p.costs.invoices}>
      <Table<Invoice>
        rows={found}
        source={own}
        columns={[
          textColumn(p.costs.invoice, ({ id, number, corrects }) =>
            corrects === null ? id : p.costs.note(number, corrects),
          ),
          project === undefined && {
            title: w.project,
            sort: (row) => row.project_id,
            cell: (row) => <ProjectName id={row.project_id} />,
          },
          timeColumn(
            p.usage.month,
            (row) => row.month,
            (text) => month(new Date(text)),
          ),
          {
            title: p.costs.sum,
            kind: 'number',
            cell: (row) => money(Number(row.total), row.currency),
          },
        ]}
        actions={({ number }) => [
          {
            label: 'PDF',
            icon: 'download',
            needs: 'nothing',
            isInline: true,
            run: async () => saveAs(await pdfOf(number), `invoice-${number}.pdf`),
          },
        ]}
      />
    </Section>
  );
}
