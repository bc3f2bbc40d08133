/** What is said about alarms, in Arabic. */
import type { PageWords } from '../en/pages.ts';

export const alarms: PageWords['alarms'] = {
  title: 'التنبيهات',
  empty: 'لا شيء تحت المراقبة بعد.',
  columns: { name: 'الاسم', watches: 'يراقب', state: 'الحالة' },
  states: { ok: 'هادئ', alarm: 'تنبيه', 'insufficient data': 'لا قياسات بعد' },
  off: 'متوقف',
  metrics: (count) => `عدد المقاييس: ${count}`,
  turnOff: 'إيقاف',
  turnOn: 'تشغيل',
  switchOff: (name) => `إيقاف التنبيه ${name}`,
  switchOn: (name) => `تشغيل التنبيه ${name}`,
  delete: (name) => `حذف التنبيه ${name}`,
  new: 'مراقبة خادم',
  server: 'الخادم',
  above: 'مشغول فوق، بالمئة',
  minutes: 'طوال هذه الدقائق',
  url: 'العنوان الذي يُبلَّغ',
  create: 'مراقبة',
  busy: (server) => `الخادم ${server} مشغول`,
  hint: 'من دون عنوان تظهر الحالة هنا ولا يُبلَّغ أحد. الأمر `openstack alarm create` يراقب كل ما عدا ذلك.',
};
