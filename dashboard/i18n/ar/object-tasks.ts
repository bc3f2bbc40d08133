/** Copies, moves and deletions that the server carries out. */
import type { PageWords } from '../en/pages.ts';

export const objectTasks: PageWords['objectTasks'] = {
  title: 'المهام',
  actions: {
    rename: 'إعادة تسمية',
    copy: 'نسخ',
    move: 'نقل',
    delete: 'حذف',
    'delete-bucket': 'حذف الحاوية',
  },
  to: (place) => `إلى ${place}`,
  checking: (count) => `جارٍ فحص الكائنات: ${count} حتى الآن.`,
  counts: (done, total) => `المنجز: ${done} من ${total}.`,
  waiting: 'التخزين مشغول. ستتابع المهمة تلقائيًا.',
  stopping: 'جارٍ الإيقاف …',
  stopped: 'أُوقفت. كرّر الإجراء لإنهائها.',
  left: (count) => `بقي في مكانه: ${count}`,
  problem: (key, cause) => `${key}: ${cause}`,
  onServer: 'ينفّذ الخادم هذا العمل، ويتابعه إذا أغلقت علامة التبويب.',
  inBackground: 'المتابعة في الخلفية',
  refused: (code) => `رفض التخزين ذلك (${code}).`,
  causes: {
    SourceChanged: 'كُتب في هذه الأثناء.',
    TargetExists: 'يوجد كائن آخر بهذا الاسم في الوجهة.',
    ObjectLocked: 'الكائن مقفل، وليس في الوجهة قفل الكائنات.',
    AccessDenied: 'تمنع ذلك سياسة أو قفل.',
    QuotaExceeded: 'استُنفدت حصة الحاوية أو المشروع.',
    XMinioStorageFull: 'التخزين ممتلئ.',
    NoSuchKey: 'لم تعد الكائنات المحددة موجودة.',
    NoSuchBucket: 'لم تعد الحاوية موجودة.',
    BucketNotEmpty: 'أُضيفت كائنات إلى الحاوية في هذه الأثناء. احذفها مرة أخرى.',
    RequesterGone: 'فقدت الوصول إلى المشروع قبل انتهاء المهمة.',
  },
};
