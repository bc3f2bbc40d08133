/** Renders PDF invoices in a thread that exits when idle, since fonts take time and memory. */
import { fileURLToPath } from 'node:url';
import { Piscina } from 'piscina';
import { currentTenant, FairGate } from '#common';
import type { InvoiceSheet } from './sheet.ts';

const gate = new FairGate({ name: 'invoice-pdfs', inFlightMax: 1, waitingMax: 64 });
let threads: Piscina<InvoiceSheet, Uint8Array> | undefined;

export async function renderPdfInThread(sheet: InvoiceSheet): Promise<Uint8Array> {
  threads ??= new Piscina({
    filename: fileURLToPath(new URL('./pdf-thread.ts', import.meta.url)),
    name: 'renderPdf',
    minThreads: 0,
    maxThreads: 1,
    execArgv: [],
  });
  const pool = threads;
  return await gate.within(currentTenant(), () => pool.run(sheet));
}
