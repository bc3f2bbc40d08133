/** Arabic texts about bare-metal nodes. */
import type { PageWords } from '../en/pages.ts';

export const bareMetal: PageWords['bareMetal'] = {
  empty: 'لا توجد عُقد فعلية بعد. سجّل واحدة بالأمر openstack baremetal node create.',
  power: 'الطاقة',
  on: 'مشغّلة',
  off: 'متوقفة',
  resourceClass: 'فئة المورد',
  cpus: 'المعالجات',
  manage: 'إدارة',
  inspect: 'فحص',
  abort: 'إلغاء',
  provide: 'مسح وإتاحة',
  maintenance: 'صيانة',
  startMaintenance: 'بدء الصيانة',
  endMaintenance: 'إنهاء الصيانة',
  erases: (node) => `يمسح التنظيف جميع أقراص ${node}. بعدها تصبح العقدة متاحة للخوادم.`,
};
