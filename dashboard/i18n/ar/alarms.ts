/** Arabic texts about alarms. */
import type { PageWords } from '../en/pages.ts';

export const alarms: PageWords['alarms'] = {
  empty: 'لا توجد تنبيهات بعد. أنشئ تنبيهًا لإشعارك بارتفاع استخدام المعالج.',
  columns: { watches: 'الشرط' },
  states: { ok: 'سليم', alarm: 'تنبيه', 'insufficient data': 'بيانات غير كافية' },
  metrics: (count) => `عدد المقاييس: ${count}`,
  server: 'الخادم',
  above: 'حد المعالج (%)',
  minutes: 'المدة بالدقائق',
  url: 'عنوان Webhook',
  create: 'إنشاء تنبيه',
  busy: (server) => `ارتفاع استخدام المعالج في ${server}`,
  hint: 'اختياري. من دون Webhook يظهر التنبيه في لوحة التحكم فقط.',
  since: 'منذ',
};
