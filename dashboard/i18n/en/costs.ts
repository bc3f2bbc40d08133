/** English texts about costs. */
export const costs = {
  empty: 'No prices are set. Costs appear once an administrator sets them.',
  setFirst: 'No prices are set. Set prices to see what each project costs.',
  sum: 'Total',
  book: 'Price book (YAML)',
  bookHint: 'Prices apply from valid_from. Prices of the current and past days cannot be changed.',
  set: 'Set prices',
  budgets: 'Budgets',
  budgetHint: 'A budget emits events at 50, 80 and 100 percent, and when the forecast exceeds it.',
  most: 'Monthly amount',
  spent: 'Spent',
  foreseen: 'Month-end forecast',
  setBudget: 'Create budget',
  invoices: 'Invoices',
  invoice: 'Number',
  note: (number: number, of: number) => `${number} (credit note for ${of})`,
};
