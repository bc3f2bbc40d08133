/** What has been invoiced, to be read and printed. */
import { type Invoice, invoicesOf, pdfOf } from '../../api/usage/invoices.ts';
import { Button } from '../../components/button.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { money, month } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { saveAs } from './save.ts';

export function Invoices({ project }: { readonly project: string | undefined }) {
  const own = useOwn(() => invoicesOf(project), `${project}`);
  const found = useCollection(own);
  if (found?.length === 0) return null;
  return (
    <>
      <h2 class="below">{p.costs.invoices}</h2>
      <LoadProblem of={own} />
      {found !== undefined && (
        <Table columns={[p.costs.invoice, p.costs.month, p.costs.sum, '']}>
          {found.map((invoice) => (
            <Row key={invoice.id} invoice={invoice} />
          ))}
        </Table>
      )}
    </>
  );
}

function Row({ invoice }: { readonly invoice: Invoice }) {
  const { number, corrects, total, currency } = invoice;
  return (
    <tr>
      <th scope="row">{corrects === null ? number : p.costs.note(number, corrects)}</th>
      <td data-label={p.costs.month}>{month(new Date(`${invoice.month}-01T00:00:00Z`))}</td>
      <td class="number" data-label={p.costs.sum}>
        {money(Number(total), currency)}
      </td>
      <td class="does">
        <Button
          label={p.costs.savePdf(number)}
          do={async () => saveAs(await pdfOf(number), `invoice-${number}.pdf`)}
        >
          PDF
        </Button>
      </td>
    </tr>
  );
}
