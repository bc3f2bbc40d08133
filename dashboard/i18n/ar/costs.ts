/** Arabic texts about costs. */
import type { PageWords } from '../en/pages.ts';

export const costs: PageWords['costs'] = {
  empty: 'لم تُحدَّد أسعار. تظهر التكاليف بعد أن يحددها المسؤول.',
  setFirst: 'لم تُحدَّد أسعار. حدّدها لعرض تكلفة كل مشروع.',
  sum: 'المجموع',
  book: 'الأسعار بصيغة YAML',
  bookHint: 'تسري ابتداءً من valid_from. أسعار الأيام التي بدأت لا تتغير.',
  set: 'تحديد الأسعار',
  budgets: 'الميزانيات',
  budgetHint: 'تُعلمك الأحداث عند إنفاق 50 و80 و100 بالمئة، وحالما يتبيّن أن الميزانية لن تكفي.',
  most: 'المبلغ الشهري',
  spent: 'المُنفَق',
  foreseen: 'توقّع نهاية الشهر',
  setBudget: 'إنشاء ميزانية',
  invoices: 'الفواتير',
  invoice: 'الرقم',
  note: (number, of) => `${number} (إشعار دائن للفاتورة ${of})`,
};
