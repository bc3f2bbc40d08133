/** Arabic texts about VPNs. */
import type { PageWords } from '../en/pages.ts';

export const vpn: PageWords['vpn'] = {
  sites: 'اتصالات المواقع',
  services: 'بوابات IPsec',
  users: 'المستخدمون عن بُعد',
  connect: 'ربط موقع',
  addUser: 'إضافة مستخدم عن بُعد',
  noSites: 'لا توجد مواقع بعد. اربط مكتبًا أو سحابة أخرى عبر IPsec.',
  noUsers: 'لا يوجد مستخدمون عن بُعد بعد. يحصل كل مستخدم على ملف إعدادات WireGuard.',
  router: 'الموجّه',
  routerHint: 'يحتاج إلى بوابة خارجية. تصل VPN إلى شبكات IPv4 الفرعية المتصلة به.',
  peerAddress: 'عنوان النظير',
  peerId: 'معرّف النظير',
  peerIdHint: 'اتركه فارغًا لاستخدام عنوانه.',
  peerCidrs: 'الشبكات الفرعية للنظير',
  psk: 'المفتاح المشترك مسبقًا',
  suite: 'اضبط النظير بهذا المفتاح مع IKEv2 وAES-256 وSHA-256 ومجموعة DH رقم 14.',
  fileHint: 'يُنزَّل ملف الإعدادات مرة واحدة لأن مفتاحه الخاص لا يُخزَّن.',
  deleteSite: 'تتوقف حركة البيانات من هذا الموقع وإليه.',
  deleteUser: 'يُقطع اتصال المستخدم ويتوقف ملف الإعدادات عن العمل.',
  connected: 'متصل',
  active: 'نشط',
  down: 'منقطع',
  error: 'خطأ',
  pending: 'قيد الانتظار',
};
