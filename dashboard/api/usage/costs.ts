/** Price estimates and monthly costs. */
import { Collection } from '../../live/collection.ts';
import { call, fetchChecked, unless } from '../http.ts';
import type { MonthOfCosts, PriceBook } from './prices.ts';
import type { UsedKind } from './spans.ts';

const root = '/api/rating';

export interface Priced {
  readonly kind: UsedKind;
  /** The usage attributes that the resource's price may depend on. */
  readonly facts: Readonly<Record<string, string | number | boolean>>;
}

export interface Estimate {
  readonly currency: string;
  readonly hour: string;
  readonly month: string;
}

/** Undefined if the cloud has no prices. */
export async function estimateOf(resources: readonly Priced[]): Promise<Estimate | undefined> {
  const options = { method: 'POST', body: { resources }, mayBeRefused: true } as const;
  const request = call<{ estimate: Estimate | null }>(`${root}/v1/estimates`, options);
  // The service is optional.
  return (await unless(404, request))?.estimate ?? undefined;
}

/** The latest last. */
export const priceBooks = new Collection<PriceBook>(async () => {
  type ApiRecord = Omit<PriceBook, 'id'> & { readonly version: number };
  const { price_books } = await call<{ price_books: readonly ApiRecord[] }>(
    `${root}/v1/price_books`,
  );
  return price_books.map(({ version, ...book }) => ({ id: String(version), ...book }));
});

/** With `id`, corrects a price book that no invoice uses. */
export async function setPrices(text: string, id?: string): Promise<void> {
  const path = `${root}/v1/price_books${id ? `/${id}` : ''}`;
  await call(path, { method: id ? 'PUT' : 'POST', body: { text } });
  priceBooks.touch();
}

export const withdrawPrices = (id: string): Promise<unknown> =>
  call(`${root}/v1/price_books/${id}`, { method: 'DELETE' });

const rowsMax = 1_000;

/** The first day of the month, and of the following month. */
export function boundsOf(month: string): readonly [begin: string, end: string] {
  const begin = new Date(`${month}-01T00:00:00Z`);
  const end = new Date(Date.UTC(begin.getUTCFullYear(), begin.getUTCMonth() + 1));
  return [begin.toISOString().slice(0, 19), end.toISOString().slice(0, 19)];
}

/** Operators see all projects unless they select one. */
const filterOf = (project: string | undefined) =>
  project === undefined ? {} : { filters: `project_id:${project}` };

/** By kind, and by projects, servers (`id`) or the values of a label (`label:team`). */
async function costsIn(
  month: string,
  project: string | undefined,
  by: string,
): Promise<MonthOfCosts> {
  const [begin, end] = boundsOf(month);
  const query = new URLSearchParams({
    begin,
    end,
    response_format: 'object',
    limit: String(rowsMax),
    ...filterOf(project),
  });
  for (const one of ['type', 'currency', by]) query.append('groupby', one);
  if (by === 'id') query.append('filters', 'type:server');
  type Row = Readonly<Record<string, string | null>> & {
    readonly type: UsedKind;
    readonly rate: number;
    readonly currency: string;
  };
  const results: Row[] = [];
  for (let offset = 0; offset === results.length; offset += rowsMax) {
    const page = `${root}/v2/summary?${query}&offset=${offset}`;
    results.push(...(await call<{ results: readonly Row[] }>(page)).results);
  }
  return {
    id: month,
    costs: results.map(({ type: kind, rate: amount, [by]: group, server_name, currency }) => ({
      kind,
      serverName: server_name ?? undefined,
      group: group ?? '',
      amount,
      currency,
    })),
  };
}

export const costsOf = (
  months: readonly string[],
  project: string | undefined,
  by = 'project_id',
): Collection<MonthOfCosts> =>
  new Collection(() => Promise.all(months.map((month) => costsIn(month, project, by))));

/** The labels of current and past resources. */
export const labelsOf = (project: string | undefined): Collection<{ readonly id: string }> =>
  new Collection(async () => {
    const query = new URLSearchParams(filterOf(project));
    const { labels } = await call<{ labels: readonly string[] }>(`${root}/v1/labels?${query}`);
    return labels.map((id) => ({ id }));
  });

/** The month's draft invoice. */
export async function draftOf(month: string, project: string, format: string): Promise<Blob> {
  const query = new URLSearchParams({ project_id: project, format });
  return (await fetchChecked(`${root}/v1/invoices/draft/${month}?${query}`)).blob();
}

export const issueInvoice = (month: string, project: string): Promise<unknown> =>
  call(`${root}/v1/invoices`, { method: 'POST', body: { project_id: project, month } });
