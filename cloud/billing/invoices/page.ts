/** Renders an invoice as printable HTML. */
import { columns, type InvoiceSheet, serverColumns } from './sheet.ts';

const escapes: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};
const text = (raw: string) => raw.replace(/[&<>"]/g, (sign) => escapes[sign] ?? sign);

const style = `
  @page { size: A4; margin: 20mm }
  body { font: 10pt/1.5 system-ui, sans-serif; color: #111; background: #fff; max-width: 170mm; margin: 10mm auto }
  header { display: flex; justify-content: space-between; gap: 10mm }
  p { white-space: pre-line; margin: 0 }
  h1 { font-size: 18pt; margin: 12mm 0 2mm }
  table { width: 100%; border-collapse: collapse; margin: 8mm 0 }
  thead { display: table-header-group }
  tr { break-inside: avoid }
  th, td { text-align: end; padding: 1.5mm 0 1.5mm 4mm; vertical-align: top }
  th:first-child, td:first-child { text-align: start; padding-left: 0 }
  thead th, tbody:first-of-type tr:last-child td { border-bottom: 1px solid #999 }
  @media print { body { margin: 0 } }
`;

export function pageOf(sheet: InvoiceSheet): string {
  const { title, issuer, customer, facts, rows, sums, servers, note } = sheet;
  const row = (cells: readonly string[], tag = 'td') =>
    `<tr>${cells.map((one) => `<${tag} dir="auto">${text(one)}</${tag}>`).join('')}</tr>`;
  const serverTable =
    servers &&
    `<table><thead>${row(serverColumns, 'th')}</thead><tbody>${servers.map((one) => row(one)).join('\n')}</tbody></table>`;
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>${text(title)}</title>
<style>${style}</style>
<header><p dir="auto">${text(customer)}</p><p dir="auto">${text(issuer)}</p></header>
<h1>${text(title)}</h1>
<p>${text(facts.join('\n'))}</p>
<table>
<thead>${row(columns, 'th')}</thead>
<tbody>${rows.map((one) => row(one)).join('\n')}</tbody>
<tbody>${sums.map(([name, amount]) => row([name, '', '', amount])).join('\n')}</tbody>
</table>${serverTable ?? ''}
<p dir="auto">${text(note)}</p>
</html>
`;
}
