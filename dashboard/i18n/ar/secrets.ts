/** What is said about secrets, in Arabic. */
import type { PageWords } from '../en/pages.ts';

export const secrets: PageWords['secrets'] = {
  title: 'الأسرار',
  empty: 'لا توجد أسرار في هذا المشروع بعد. تُحفظ هنا كلمات المرور والمفاتيح والشهادات مختومة.',
  name: 'الاسم',
  kind: 'النوع',
  stored: 'حُفظ',
  ends: 'ينتهي',
  inUse: 'قيد الاستخدام',
  neededBy: 'يحتاج إليه',
  delete: (name) => `حذف ${name}`,
  notThere: 'لا يوجد سر كهذا في هذا المشروع. ربما انتهى أو حُذف.',
  show: 'عرض محتواه',
  inBase64: 'هذا ليس نصًا، لذلك كُتب بترميز base64.',
  text: 'السر',
  textHint: 'لا يمكن تغييره لاحقًا، بل يحل محله سر جديد.',
  endsOn: 'يُحذف تلقائيًا في (يمكن تركه فارغًا)',
  store: 'حفظ السر',
  kinds: {
    passphrase: 'كلمة مرور',
    private: 'مفتاح خاص',
    public: 'مفتاح عام',
    certificate: 'شهادة',
    symmetric: 'مفتاح',
    opaque: 'غير ذلك',
  },
};
