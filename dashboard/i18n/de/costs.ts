/** What is said about money, in German. */
import type { PageWords } from '../en/pages.ts';

export const costs: PageWords['costs'] = {
  title: 'Kosten',
  prices: 'Preise',
  empty: 'Noch kostet nichts etwas.',
  setFirst: 'Nichts kostet etwas, solange keine Preise gesetzt sind.',
  sum: 'Zusammen',
  save: (month) => `${month} als CSV speichern`,
  book: 'Preise, in YAML',
  bookHint: 'Sie gelten ab valid_from. Preise von Tagen, die begonnen haben, ändern sich nicht.',
  set: 'Preise setzen',
  budgets: 'Budgets',
  budgetHint:
    'Ereignisse melden, wenn 50, 80 und 100 Prozent ausgegeben sind, und sobald ein Budget nicht reichen wird.',
  name: 'Name',
  most: 'Höchstens im Monat',
  spent: 'Ausgegeben',
  foreseen: 'Bis zum Ende des Monats',
  of: (spent, amount) => `${spent} von ${amount}`,
  setBudget: 'Budget setzen',
  deleteBudget: (name) => `Das Budget ${name} löschen`,
  invoices: 'Rechnungen',
  invoice: 'Nummer',
  month: 'Monat',
  note: (number, of) => `${number}, nimmt ${of} zurück`,
  savePdf: (number) => `${number} als PDF speichern`,
};
