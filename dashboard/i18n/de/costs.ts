/** German texts about costs. */
import type { PageWords } from '../en/pages.ts';

export const costs: PageWords['costs'] = {
  empty:
    'Es sind keine Preise festgelegt. Kosten erscheinen, sobald ein Administrator sie festlegt.',
  setFirst:
    'Es sind keine Preise festgelegt. Legen Sie Preise fest, um die Kosten je Projekt zu sehen.',
  sum: 'Summe',
  book: 'Preisliste (YAML)',
  bookHint: 'Sie gelten ab valid_from. Preise von Tagen, die begonnen haben, ändern sich nicht.',
  set: 'Preise setzen',
  budgets: 'Budgets',
  budgetHint:
    'Ereignisse melden, wenn 50, 80 und 100 Prozent ausgegeben sind, und sobald ein Budget nicht reichen wird.',
  most: 'Monatsbetrag',
  spent: 'Ausgegeben',
  foreseen: 'Prognose zum Monatsende',
  setBudget: 'Budget erstellen',
  invoices: 'Rechnungen',
  invoice: 'Nummer',
  note: (number, of) => `${number} (Gutschrift zu ${of})`,
};
