/** The volumes that `snapshot --freeze` finds in a guest's XML. */
import { expect, test } from 'vitest';
import { diskElement, volumesIn } from './domain-xml.ts';

const id = '08a57b96-26ab-49a1-8a1d-0df79c563f12';
const iqn = `iqn.2010-10.org.openstack:volume-${id}`;

test.each([
  diskElement(id, { target: 'vda' }),
  `<source protocol='nbd' name='${id}.nbd.b31500eb'>`,
  `<source protocol='iscsi' name='${iqn}:a2cd05deaafccd80/1'>`,
  `<qemu:arg value='driver=nbd,server.type=inet,export=${id}.nbd.b31500eb,reconnect-delay=3600'/>`,
])('every kind of disk names its volume: %#', (xml) => {
  expect(volumesIn(xml)).toEqual([id]);
});

test("a disk file and another Cinder's target name none", () => {
  const xml = `<source file='/images/${id}.qcow2'/><source protocol='iscsi' name='${iqn}/1'>`;
  expect(volumesIn(xml)).toEqual([]);
});
