/** Arabic texts about secrets. */
import type { PageWords } from '../en/pages.ts';

export const secrets: PageWords['secrets'] = {
  empty: 'لا توجد أسرار بعد. أنشئ سرًا لحفظ كلمة مرور أو مفتاح أو شهادة مشفّرة.',
  ends: 'انتهاء الصلاحية',
  neededBy: 'المستهلكون',
  notThere: 'لا يوجد سر كهذا في هذا المشروع. ربما انتهى أو حُذف.',
  show: 'عرض محتواه',
  inBase64: 'هذا ليس نصًا، لذلك كُتب بترميز base64.',
  text: 'المحتوى',
  textHint: 'لا يمكن تغييره لاحقًا، بل يحل محله سر جديد.',
  endsOn: 'تاريخ انتهاء الصلاحية (اختياري)',
  kinds: {
    passphrase: 'عبارة مرور',
    private: 'مفتاح خاص',
    public: 'مفتاح عام',
    certificate: 'شهادة',
    symmetric: 'مفتاح متماثل',
    opaque: 'غير ذلك',
  },
};
