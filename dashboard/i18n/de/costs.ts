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
  books: 'Preise',
  states: { scheduled: 'Geplant', inForce: 'In Kraft', past: 'Abgelöst' },
  correct: 'Preise korrigieren',
  withdraw: 'Preise zurückziehen',
  withdrawWhy: (day) => `Die Preise ab ${day} treten nicht in Kraft. Frühere Preise gelten weiter.`,
  currency: 'Währung',
  currencyHint: 'Drei Buchstaben, etwa EUR oder USD.',
  from: 'Gültig ab',
  fromHint: 'Freimengen und Obergrenzen beginnen an diesem Tag neu.',
  tax: 'Steuer in Prozent',
  taxHint: 'Wird auf Rechnungen aufgeschlagen.',
  prices: 'Nettopreise',
  free: 'Kostenlos',
  issuer: 'Rechnungssteller',
  issuerHint: 'Ihr Name, Ihre Anschrift und Steuernummer für die Rechnungen.',
  asYaml: 'Als YAML bearbeiten',
  byServer: 'Nach Server',
  serverHint: 'Ohne Datenträger und Floating-IPs.',
  bill: 'Abrechnung',
  issue: 'Rechnung ausstellen',
  issueHint: 'Ein Entwurf ist jederzeit abrufbar, eine Rechnung erst nach dem Monatsende.',
  per: {
    unit: (unit) => `Je ${unit}`,
    hour: (unit) => `Je ${unit} und Stunde`,
    month: (unit) => `Je ${unit} und Monat`,
  },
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
