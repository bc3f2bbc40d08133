/** The worker thread that renders PDF invoices. */
import { pdfOf } from './pdf.ts';
import type { Sheet } from './sheet.ts';

export const draw = (sheet: Sheet): Promise<Uint8Array> => pdfOf(sheet);
