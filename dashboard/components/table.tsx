/** The one table: headers, sorting, selection, paging, row actions and the empty state. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { unless } from '../api/http.ts';
import { formatDateTime, integer, w } from '../i18n/index.ts';
import { language } from '../i18n/language.ts';
import type { Loading, Named } from '../live/collection.ts';
import { isDeleting } from '../live/pending-deletes.ts';
import type { Order, Paging } from '../live/use-loaded.ts';
import { queryParam } from '../routes.ts';
import { ActionButtons, type ActionList, RowActions, useOffered } from './actions.tsx';
import { Button } from './button.tsx';
import { showDialog } from './dialog.tsx';
import { Filter, matchesFilter } from './fields.tsx';
import { Icon, type IconName } from './icon.tsx';
import { Empty } from './layout.tsx';
import { displayName, Name, type OptionallyNamed, ResourceName } from './name.tsx';
import { LoadProblem } from './problem.tsx';
import { useSelection } from './selection.ts';
import { KnownState } from './state.tsx';
import { useFittingLayout } from './table-fit.ts';
import { drain, FirstOf, TaskDialog } from './task.tsx';

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /** Sorts in the browser, which is offered only when all rows are loaded. */
  readonly sort?: (row: T) => string | number;
  readonly sortKey?: string;
  readonly kind?: 'number' | 'time' | 'long' | undefined;
}

interface TableProps<T> {
  readonly rows: readonly T[] | undefined;
  readonly source?: Loading;
  /** The first column is the row header. */
  readonly columns: readonly (Column<T> | false)[];
  readonly empty?: readonly [IconName, string];
  readonly actions?: (row: T) => ActionList;
  /** An action that removes the rows calls `clear` afterwards. */
  readonly bulk?: (rows: readonly T[], clear: () => void) => ActionList;
  readonly hasFilter?: boolean;
  /** The caller has filtered the rows, so no rows means no matches. */
  readonly isFiltered?: boolean;
  readonly toolbar?: ComponentChildren;
  /** Rows that stay on top in every order, such as folders. */
  readonly isPinned?: (row: T) => boolean;
  readonly paging?: Paging<T>;
  /** Smaller lists and bars in the cells. */
  readonly isDense?: boolean;
  /** Receives the sorted IDs of the rows on the screen, whenever they change. */
  readonly onShown?: (ids: readonly string[]) => void;
}

const pageSize = 100;
const collator = new Intl.Collator(language, { numeric: true });

const compare = (a: string | number, b: string | number): number =>
  typeof a === 'number' && typeof b === 'number' ? a - b : collator.compare(String(a), String(b));

export const nameColumn = <T extends OptionallyNamed>(
  icon: IconName,
  hrefOf?: (row: T) => string,
): Column<T> => ({
  title: w.name,
  sort: displayName,
  cell: (row) => (
    <ResourceName icon={icon} of={displayName(row)} {...(hrefOf && { href: hrefOf(row) })} />
  ),
});

/** A few words, or one address or ID. */
const short = /^(.{0,20}|[\w:./-]{0,43})$/;

/** A short text stays on one line. A longer text gets the width for about three lines. */
const CellText = ({ of }: { readonly of: string }) =>
  short.test(of) ? (
    <bdi class="unbroken">{of}</bdi>
  ) : (
    <bdi class="wrapped" style={{ '--length': of.length }}>
      {of}
    </bdi>
  );

export const textColumn = <T,>(title: string, text: (row: T) => string): Column<T> => ({
  title,
  cell: (row) => text(row) && <CellText of={text(row)} />,
  sort: text,
});

export const numberColumn = <T,>(
  title: string,
  value: (row: T) => number | null | undefined,
  format = integer,
): Column<T> => ({
  title,
  kind: 'number',
  sort: (row) => value(row) ?? -1,
  cell: (row) => {
    const number = value(row);
    return typeof number === 'number' && format(number);
  },
});

export const timeColumn = <T,>(
  title: string,
  time: (row: T) => string | null | undefined,
  format = formatDateTime,
): Column<T> => ({
  title,
  kind: 'time',
  sort: (row) => Date.parse(time(row) ?? '') || 0,
  cell: (row) => {
    const text = time(row);
    return text ? format(text) : null;
  },
});

export const statusColumn = <T extends { readonly status: string }>(
  words: Readonly<Record<string, string>>,
): Column<T> => ({
  title: w.status,
  sort: (row) => row.status,
  cell: (row) => <KnownState of={row.status} words={words} />,
});

export const bulkDelete =
  (
    remove: (id: string) => Promise<unknown>,
    warningOf?: (rows: readonly Named[]) => Promise<string>,
  ) =>
  (rows: readonly Named[], clear: () => void): ActionList => {
    const ask = async () => {
      const warning = await warningOf?.(rows);
      const queue = new Set(rows.map(({ id }) => id));
      showDialog(
        <TaskDialog
          title={w.deleteNamed(w.selectedCount(rows.length))}
          total={rows.length}
          isDangerous
          run={(control) => drain(queue, control, (id) => unless(404, remove(id))).then(clear)}
        >
          {warning && <p class="warning">{warning}</p>}
          <FirstOf all={rows} show={(row) => <Name of={displayName(row)} />} />
        </TaskDialog>,
      );
    };
    return [{ label: w.delete, icon: 'delete', isDangerous: true, run: ask }];
  };

export function Table<T extends OptionallyNamed>(props: TableProps<T>) {
  const { rows, source, empty, actions, hasFilter, toolbar, isPinned, paging } = props;
  const columns = props.columns.filter((column) => column !== false);
  const order = useSignal<Order | undefined>(undefined);
  const requestedPage = useSignal(0);
  const frame = useFittingLayout();
  const offered = useOffered();
  useLayoutEffect(() => {
    requestedPage.value = 0;
  }, [paging?.listing, hasFilter && queryParam('name')]);
  const isComplete = !paging?.next && !paging?.previous;

  const all = (rows ?? []).filter(
    (row) => !isDeleting(row.id) && (!hasFilter || matchesFilter(displayName(row))),
  );
  const sort = columns.find(({ title }) => title === order.value?.key)?.sort;
  if (sort && isComplete)
    all.sort((a, b) => compare(sort(a), sort(b)) * (order.value?.isDescending ? -1 : 1));
  if (isPinned) all.sort((a, b) => Number(isPinned(b)) - Number(isPinned(a)));
  const page = Math.max(0, Math.min(requestedPage.value, Math.ceil(all.length / pageSize) - 1));
  const shown = all.slice(page * pageSize, (page + 1) * pageSize);
  const shownIds = shown.map(({ id }) => id).sort();
  useLayoutEffect(() => {
    props.onShown?.(shownIds);
  }, [shownIds.join()]);
  const filter = `${paging?.filter} ${hasFilter && queryParam('name')}`;
  const selection = useSelection(all, filter, paging);
  const selected = selection.rows.filter(({ id }) => !isDeleting(id));
  const bulk = props.bulk && offered(props.bulk([], selection.clear)).length > 0 && props.bulk;
  const sortBy = ({ title, sortKey }: Column<T>) => {
    const isDescending = order.value?.key === title && !order.value.isDescending;
    order.value = { key: title, isDescending };
    requestedPage.value = 0;
    if (sortKey !== undefined) paging?.sort({ key: sortKey, isDescending });
  };
  const isFiltered = props.isFiltered || (hasFilter && queryParam('name') !== '');

  return (
    <>
      {source && <LoadProblem of={source} />}
      <div
        ref={frame}
        class={props.isDense ? 'table dense' : 'table'}
        aria-busy={paging?.isLoading}
      >
        {(hasFilter || toolbar || bulk) && (
          <div class="toolbar">
            {hasFilter && <Filter />}
            {toolbar}
            {bulk && selected.length > 0 && (
              <div class="actions">
                <span class="muted" role="status">
                  {w.selectedCount(selected.length)}
                </span>
                {selection.extend && (
                  <Button kind="quiet" needs="nothing" do={selection.extend}>
                    {w.selectMatching}
                  </Button>
                )}
                <Button
                  kind="quiet"
                  needs="nothing"
                  icon="close"
                  label={w.selectNone}
                  do={selection.clear}
                />
                <ActionButtons of={bulk(selected, selection.clear)} />
              </div>
            )}
          </div>
        )}
        {rows === undefined && !source?.problem.value && <p class="empty">{w.loading} …</p>}
        {rows !== undefined &&
          all.length === 0 &&
          (isFiltered ? (
            <Empty icon="search" text={w.noMatch} />
          ) : (
            empty && <Empty icon={empty[0]} text={empty[1]} />
          ))}
        {all.length > 0 && (
          <table>
            <thead>
              <tr>
                {bulk && (
                  <th class="select">
                    <label>
                      <span class="visually-hidden">{w.selectAll}</span>
                      <input
                        type="checkbox"
                        checked={shown.every(selection.has)}
                        onChange={(event) => selection.set(shown, event.currentTarget.checked)}
                      />
                    </label>
                  </th>
                )}
                {columns.map((column) => (
                  <Header
                    key={column.title}
                    column={column}
                    order={order.value}
                    sort={column.sortKey || (column.sort && isComplete) ? sortBy : undefined}
                  />
                ))}
                {actions && (
                  <th scope="col">
                    <span class="visually-hidden">{w.actions}</span>
                  </th>
                )}
              </tr>
            </thead>
            <tbody>
              {shown.map((row) => (
                <tr key={row.id} class={selection.has(row) ? 'selected' : undefined}>
                  {bulk && (
                    <td class="select">
                      <input
                        type="checkbox"
                        aria-label={w.select(displayName(row))}
                        checked={selection.has(row)}
                        onChange={(event) => selection.set([row], event.currentTarget.checked)}
                      />
                    </td>
                  )}
                  {columns.map(({ title, cell, kind }, at) =>
                    at === 0 ? (
                      <th key={title} scope="row" class={kind}>
                        {cell(row)}
                      </th>
                    ) : (
                      <td key={title} class={kind} data-label={title}>
                        {cell(row)}
                      </td>
                    ),
                  )}
                  {actions && (
                    <td class="row-actions">
                      <RowActions of={actions(row)} name={displayName(row)} />
                    </td>
                  )}
                </tr>
              ))}
            </tbody>
          </table>
        )}
        {(!isComplete || all.length > pageSize) && (
          <Pager
            page={page}
            count={all.length}
            paging={paging}
            goTo={(next) => (requestedPage.value = next)}
          />
        )}
      </div>
    </>
  );
}

interface HeaderProps<T> {
  readonly column: Column<T>;
  readonly order: Order | undefined;
  readonly sort: ((column: Column<T>) => void) | undefined;
}

function Header<T>({ column, order, sort }: HeaderProps<T>) {
  const direction =
    sort && order?.key === column.title
      ? order.isDescending
        ? 'descending'
        : 'ascending'
      : undefined;
  return (
    <th scope="col" class={column.kind === 'number' ? 'number' : undefined} aria-sort={direction}>
      {sort ? (
        <button type="button" class="quiet" onClick={() => sort(column)}>
          {column.title}
          {direction && <Icon name={direction} />}
        </button>
      ) : (
        column.title
      )}
    </th>
  );
}

interface PagerProps {
  readonly page: number;
  readonly count: number;
  readonly paging: Paging<unknown> | undefined;
  readonly goTo: (page: number) => void;
}

/** Pages through the loaded rows, then asks the server for the adjacent batch. */
function Pager({ page, count, paging, goTo }: PagerProps) {
  const offset = paging?.offset ?? 0;
  const end = Math.min(count, (page + 1) * pageSize);
  const range = `${integer(offset + Math.min(end, page * pageSize + 1))}–${integer(offset + end)}`;
  const previous = () => {
    if (paging?.isLoading) return;
    if (page === 0) paging?.previous?.();
    goTo(page === 0 ? Number.POSITIVE_INFINITY : page - 1);
  };
  const next = () => {
    if (paging?.isLoading) return;
    if (end === count) paging?.next?.();
    goTo(end === count ? 0 : page + 1);
  };
  return (
    <div class="pager">
      <small role="status">
        {/* The rows of earlier batches may have changed since they were counted. */}
        {paging?.next || paging?.previous ? range : w.home.of(range, integer(count))}
      </small>
      <Button
        kind="quiet"
        needs="nothing"
        icon="previous"
        label={w.previousPage}
        disabled={page === 0 && !paging?.previous}
        do={previous}
      />
      <Button
        kind="quiet"
        needs="nothing"
        icon="next"
        label={w.nextPage}
        disabled={end === count && !paging?.next}
        do={next}
      />
    </div>
  );
}
