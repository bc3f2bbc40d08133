/** Arabic texts about costs. */
import type { PageWords } from '../en/pages.ts';

export const costs: PageWords['costs'] = {
  title: 'التكاليف',
  prices: 'الأسعار',
  empty: 'لم تُحدَّد أسعار. تظهر التكاليف بعد أن يحددها المسؤول.',
  setFirst: 'لم تُحدَّد أسعار. حدّدها لعرض تكلفة كل مشروع.',
  sum: 'المجموع',
  save: (month) => `تنزيل ${month} بصيغة CSV`,
  book: 'الأسعار بصيغة YAML',
  bookHint: 'تسري ابتداءً من valid_from. أسعار الأيام التي بدأت لا تتغير.',
  set: 'تحديد الأسعار',
  budgets: 'الميزانيات',
  budgetHint: 'تُعلمك الأحداث عند إنفاق 50 و80 و100 بالمئة، وحالما يتبيّن أن الميزانية لن تكفي.',
  name: 'الاسم',
  most: 'المبلغ الشهري',
  spent: 'المُنفَق',
  foreseen: 'توقّع نهاية الشهر',
  of: (spent, amount) => `${spent} من ${amount}`,
  setBudget: 'إنشاء ميزانية',
  deleteBudget: (name) => `حذف الميزانية ${name}`,
  invoices: 'الفواتير',
  invoice: 'الرقم',
  month: 'الشهر',
  note: (number, of) => `${number} (إشعار دائن للفاتورة ${of})`,
  savePdf: (number) => `تنزيل الفاتورة ${number} بصيغة PDF`,
};
