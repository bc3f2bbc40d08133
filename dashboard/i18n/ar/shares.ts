/** Arabic texts about shared folders. */
import type { PageWords } from '../en/pages.ts';

export const shares: PageWords['shares'] = {
  empty: 'لا توجد مجلدات مشتركة بعد. المجلد المشترك تستخدمه أجهزة كثيرة في آن واحد عبر SMB وNFS.',
  snapshots: 'اللقطات والنسخ الاحتياطية',
  deleteWhy: 'سيُقطع اتصال عملائه. يمكن استعادته من وحدات التخزين المحذوفة حتى تنتهي مدته هناك.',
  smbHint: 'في SMB، اسم المستخدم هو مفتاح وصول لهذا المشروع، وكلمة المرور هي مفتاحه السري.',
  closed: 'كل من SMB وNFS متوقف. عدّل المجلد المشترك لتشغيل أحدهما.',
  nameHint: 'أحرف لاتينية صغيرة وأرقام وشرطات، ويكون فريدًا في السحابة.',
  sizeHint: 'يمكن توسيع المجلد المشترك لاحقًا، ولا يمكن تصغيره.',
  smb: 'إتاحة SMB لمفاتيح الوصول في هذا المشروع',
  networks: 'شبكات NFS (اختياري)',
  networksHint: 'مثل 192.168.1.0/24. يستطيع كل جهاز فيها تغيير جميع الملفات دون تسجيل دخول.',
  encrypt: 'تشفير وحدة تخزينه',
  nfsFor: (networks) => `عبر NFS، من ${networks}:`,
  states: {
    available: 'متاح',
    starting: 'قيد البدء',
    unavailable: 'غير متاح',
    deleting: 'قيد الحذف',
  },
};
