/** Arabic texts about alarms. */
import type { PageWords } from '../en/pages.ts';

export const alarms: PageWords['alarms'] = {
  title: 'التنبيهات',
  empty: 'لا توجد تنبيهات بعد. أنشئ تنبيهًا لإشعارك بارتفاع استخدام المعالج.',
  columns: { name: 'الاسم', watches: 'الشرط', state: 'الحالة' },
  states: { ok: 'سليم', alarm: 'تنبيه', 'insufficient data': 'بيانات غير كافية' },
  off: 'معطّل',
  metrics: (count) => `عدد المقاييس: ${count}`,
  turnOff: 'تعطيل',
  turnOn: 'تفعيل',
  switchOff: (name) => `إيقاف التنبيه ${name}`,
  switchOn: (name) => `تشغيل التنبيه ${name}`,
  delete: (name) => `حذف التنبيه ${name}`,
  'new': 'إنشاء تنبيه',
  server: 'الخادم',
  above: 'حد المعالج (%)',
  minutes: 'المدة بالدقائق',
  url: 'عنوان Webhook',
  create: 'إنشاء تنبيه',
  busy: (server) => `ارتفاع استخدام المعالج في ${server}`,
  hint: 'اختياري. من دون Webhook يظهر التنبيه في لوحة التحكم فقط.',
};
