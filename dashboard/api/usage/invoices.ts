/** Invoices and credit notes. */
import { Collection } from '../../live/collection.ts';
import { call, fetchChecked } from '../http.ts';

const path = '/api/rating/v1/invoices';

export interface Invoice {
  readonly id: string;
  readonly number: number;
  readonly project_id: string;
  readonly month: string;
  readonly total: string;
  readonly currency: string;
  /** For a credit note: the invoice that it cancels. */
  readonly corrects: number | null;
}

/** The newest first. */
export const invoicesOf = (project: string | undefined): Collection<Invoice> =>
  new Collection(async () => {
    const query = project === undefined ? '' : `?project_id=${encodeURIComponent(project)}`;
    const { invoices } = await call<{ invoices: readonly Omit<Invoice, 'id'>[] }>(path + query);
    return invoices.map((one) => ({ id: String(one.number), ...one })).toReversed();
  });

export const pdfOf = async (number: number): Promise<Blob> =>
  (await fetchChecked(`${path}/${number}/pdf`)).blob();
