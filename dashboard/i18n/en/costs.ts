/** What is said about money, in English. */

export const costs = {
  title: 'Costs',
  prices: 'Prices',
  empty: 'Nothing costs anything yet.',
  setFirst: 'Nothing costs anything until prices are set.',
  sum: 'All together',
  save: (month: string) => `Save ${month} as CSV`,
  book: 'Prices, in YAML',
  bookHint: 'They hold from valid_from on. Prices of days that have begun do not change.',
  set: 'Set prices',
  budgets: 'Budgets',
  budgetHint:
    'Events say so when 50, 80 and 100 percent are spent, and as soon as a budget will not last.',
  name: 'Name',
  most: 'At most in a month',
  spent: 'Spent',
  foreseen: 'By the end of the month',
  of: (spent: string, amount: string) => `${spent} of ${amount}`,
  setBudget: 'Set budget',
  deleteBudget: (name: string) => `Delete the budget ${name}`,
  invoices: 'Invoices',
  invoice: 'Number',
  month: 'Month',
  note: (number: number, of: number) => `${number}, takes back ${of}`,
  savePdf: (number: number) => `Save ${number} as PDF`,
};
