/** The past, current and scheduled prices. */

import { isOperator } from '../../api/session.ts';
import { withdrawPrices } from '../../api/usage/costs.ts';
import type { PriceBook } from '../../api/usage/prices.ts';
import type { ActionList } from '../../components/actions.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { confirmAction } from '../../components/form.tsx';
import { DetailList, Section } from '../../components/layout.tsx';
import { State } from '../../components/state.tsx';
import { Table, textColumn } from '../../components/table.tsx';
import { utcDay, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';
import { NewPrices, termsOf } from './new-prices.tsx';

type Row = PriceBook & Named;

const isScheduled = ({ valid_from }: PriceBook): boolean => Date.parse(valid_from) > Date.now();

export function PriceBooks({ books }: { readonly books: readonly PriceBook[] }) {
  const current = books.findLast((book) => !isScheduled(book));
  const { scheduled, inForce, past } = p.costs.states;
  return (
    <Section title={p.costs.books}>
      <Table<Row>
        rows={books.map((book) => ({ ...book, name: utcDay(book.valid_from) })).toReversed()}
        actions={actionsOf}
        columns={[
          { title: p.costs.from, sort: (row) => row.valid_from, cell: (row) => row.name },
          {
            title: w.status,
            cell: (row) =>
              row.id === current?.id ? (
                <State word={inForce} kind="good" />
              ) : (
                <State word={isScheduled(row) ? scheduled : past} kind="off" icon="history" />
              ),
          },
          textColumn(p.costs.currency, (row) => row.currency),
          { title: p.costs.tax, kind: 'number', cell: (row) => row.content.tax ?? 0 },
        ]}
      />
    </Section>
  );
}

function actionsOf(book: Row): ActionList {
  const mayChange = isOperator() && !book.is_invoiced;
  return [
    {
      label: w.details,
      needs: 'nothing',
      isInline: true,
      run: () => showDialog(<Prices book={book} />),
    },
    mayChange && {
      label: p.costs.correct,
      icon: 'edit',
      isInline: true,
      run: () => showDialog(<NewPrices corrected={book} />),
    },
    mayChange &&
      isScheduled(book) && {
        label: p.costs.withdraw,
        icon: 'delete',
        isInline: true,
        isDangerous: true,
        run: () =>
          confirmAction(p.costs.withdraw, p.costs.withdrawWhy(book.name), () =>
            withdrawPrices(book.id),
          ),
      },
  ];
}

function Prices({ book: { name, currency, content } }: { readonly book: Row }) {
  const lines = content.lines.map((line) => [
    line.name,
    <>
      <bdi>{`${line.price} ${currency}`}</bdi> <small>{termsOf(line)}</small>
    </>,
  ]);
  return (
    <Dialog title={`${p.costs.from} ${name}`}>
      <h3>{p.costs.prices}</h3>
      <DetailList of={Object.fromEntries(lines)} />
    </Dialog>
  );
}
