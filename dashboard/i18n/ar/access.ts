/** Arabic texts about access. */
import type { PageWords } from '../en/pages.ts';

export const access: PageWords['access'] = {
  title: 'بيانات الاعتماد',
  configuration: 'إعدادات العميل',
  programs: 'بيانات اعتماد التطبيقات',
  programsWhy:
    'تتيح بيانات اعتماد التطبيق لعميل OpenStack العمل باسمك في هذا المشروع دون كلمة مرورك.',
  name: 'الاسم',
  create: 'إنشاء',
  delete: (name) => `حذف ${name}`,
  s3: 'مفاتيح وصول S3',
  newS3: 'إنشاء مفتاح وصول',
  show: (access) => `الإعدادات مع ${access}`,
  shell: 'shell',
  ssh: 'أزواج المفاتيح',
  sshWhy: 'يُلصق المفتاح الجديد عند إنشاء خادم.',
};
