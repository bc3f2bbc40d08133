/** Arabic texts about restoring a bucket. */
import type { PageWords } from '../en/pages.ts';

export const restore: PageWords['restore'] = {
  title: 'الاستعادة إلى وقت سابق',
  undelete: 'استرجاع المحذوف',
  why: 'تُجرى التغييرات كإصدارات جديدة، فيمكنك التراجع عنها.',
  time: 'الوقت',
  timeHint: 'بتوقيتك المحلي.',
  since: 'المحذوف منذ',
  sinceHint: 'اتركه فارغًا لكل الكائنات المحذوفة.',
  preview: 'معاينة',
  apply: 'تنفيذ هذه التغييرات',
  nothing: 'لا يوجد ما يُستعاد.',
  undeleted: 'كائنات محذوفة تعود',
  reverted: 'كائنات تستعيد محتواها السابق',
  deleted: 'كائنات أحدث تُحذف',
  superseded: 'تُركت كما كتبها العملاء في الأثناء',
  failed: 'تعذّرت استعادتها',
  last: 'آخر استعادة',
  running: 'قيد التنفيذ',
  done: 'اكتملت',
  cancelled: 'أُلغيت',
  undo: 'التراجع عن هذه الاستعادة',
};
