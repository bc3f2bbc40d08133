/** What is said about money, in Arabic. */
import type { PageWords } from '../en/pages.ts';

export const costs: PageWords['costs'] = {
  title: 'التكاليف',
  prices: 'الأسعار',
  empty: 'لا شيء يكلّف شيئًا بعد.',
  setFirst: 'لا شيء يكلّف شيئًا حتى تُحدَّد الأسعار.',
  sum: 'المجموع',
  save: (month) => `حفظ ${month} بصيغة CSV`,
  book: 'الأسعار بصيغة YAML',
  bookHint: 'تسري ابتداءً من valid_from. أسعار الأيام التي بدأت لا تتغير.',
  set: 'تحديد الأسعار',
  budgets: 'الميزانيات',
  budgetHint: 'تُعلمك الأحداث عند إنفاق 50 و80 و100 بالمئة، وحالما يتبيّن أن الميزانية لن تكفي.',
  name: 'الاسم',
  most: 'الحد الأقصى في الشهر',
  spent: 'المُنفَق',
  foreseen: 'حتى نهاية الشهر',
  of: (spent, amount) => `${spent} من ${amount}`,
  setBudget: 'تحديد ميزانية',
  deleteBudget: (name) => `حذف الميزانية ${name}`,
  invoices: 'الفواتير',
  invoice: 'الرقم',
  month: 'الشهر',
  note: (number, of) => `${number}، يلغي ${of}`,
  savePdf: (number) => `حفظ ${number} بصيغة PDF`,
};
