/** Arabic texts about secrets. */
import type { PageWords } from '../en/pages.ts';

export const secrets: PageWords['secrets'] = {
  title: 'الأسرار',
  empty: 'لا توجد أسرار بعد. أنشئ سرًا لحفظ كلمة مرور أو مفتاح أو شهادة مشفّرة.',
  name: 'الاسم',
  kind: 'النوع',
  stored: 'أُنشئ',
  ends: 'انتهاء الصلاحية',
  inUse: 'قيد الاستخدام',
  neededBy: 'المستهلكون',
  delete: (name) => `حذف ${name}`,
  notThere: 'لا يوجد سر كهذا في هذا المشروع. ربما انتهى أو حُذف.',
  show: 'عرض محتواه',
  inBase64: 'هذا ليس نصًا، لذلك كُتب بترميز base64.',
  text: 'المحتوى',
  textHint: 'لا يمكن تغييره لاحقًا، بل يحل محله سر جديد.',
  endsOn: 'تاريخ انتهاء الصلاحية (اختياري)',
  store: 'إنشاء سر',
  kinds: {
    passphrase: 'عبارة مرور',
    private: 'مفتاح خاص',
    public: 'مفتاح عام',
    certificate: 'شهادة',
    symmetric: 'مفتاح متماثل',
    opaque: 'غير ذلك',
  },
};
