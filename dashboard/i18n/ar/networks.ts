/** Arabic texts about networks. */
import type { PageWords } from '../en/pages.ts';

export const networks: PageWords['networks'] = {
  title: 'الشبكات',
  name: 'الاسم',
  addresses: 'الشبكات الفرعية',
  out: 'البوابة الخارجية',
  'new': 'شبكة جديدة',
  leadsOut: 'إضافة موجّه إلى الشبكة الخارجية',
  delete: (name) => `حذف ${name}`,
  deleteWhy: 'يُحذف موجّهها أيضًا ما لم يخدم شبكات أخرى. يجب أن تغادرها الخوادم قبل ذلك.',
  diagram: 'الطوبولوجيا',
  choose: 'حدّد موردين، أو اسحب أحدهما إلى الآخر، لوصلهما أو فصلهما.',
  chosen: (name) => `اخترت ${name}. اختر ما تصله به أو تفصله عنه.`,
  open: (name) => `فتح ${name}`,
  drawn: (count) => `رُسم من كل نوع أول ${count}.`,
  newRouter: 'إنشاء موجّه',
  kinds: { router: 'موجّه', server: 'خادم', network: 'شبكة', outside: 'خارجية' },
  connect: (one, other) => `وصل ${one} بـ ${other}`,
  disconnect: (one, other) => `فصل ${one} عن ${other}`,
  plan: 'التغييرات المخططة',
  apply: 'تطبيق',
  forget: 'تجاهل',
};
