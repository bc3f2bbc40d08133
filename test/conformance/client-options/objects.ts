/** `openstack container …`, `openstack object …`, `openstack object store account …`. */
import { done, has, lists, prints, type Step } from './steps.ts';

export const objects: readonly Step[] = [
  has('container create c1 --public --storage-policy default', [{ container: 'c1' }]),
  has('container create c2 c3', [{ container: 'c2' }, { container: 'c3' }]),
  prints('container create c4 --storage-policy none', /400|policy/i),
  prints('container show c1 -f value -c read_acl', /^\.r:\*,\.rlistings$/),
  lists('container list --marker c1 --end-marker c3', 'c2'),
  lists('container list --limit 1 --marker c', 'c1'),
  lists('container list --all --long --marker c1', 'c2', 'c3'),
  ...done('container set c1 --property a=b --property c=d', 'container unset c1 --property c'),
  has('container show c1', { properties: { A: 'b' } }),
  has('object create c1 $files/text --name o1', [{ object: 'o1', container: 'c1' }]),
  has('object create c1 $files/text --name p/o2', [{ object: 'p/o2' }]),
  has('object create c1 $files/text --name p/o3', [{ object: 'p/o3' }]),
  lists('object list c1 --prefix p/ --marker p/o2', 'p/o3'),
  // The client prints an empty name for a common prefix.
  lists('object list c1 --delimiter /', '', 'o1'),
  lists('object list c1 --end-marker p --limit 5', 'o1'),
  has('object list c1 --all --long --prefix o', [{ Name: 'o1', Bytes: 6 }]),
  ...done('object set c1 o1 --property e=f --property g=h'),
  has('object show c1 o1', { properties: { E: 'f', G: 'h' }, 'content-length': '6' }),
  // A metadata update replaces all of an object's metadata.
  ...done('object unset c1 o1 --property g'),
  has('object show c1 o1', { etag: 'b1946ac92492d2347c6235b4d2611184' }),
  ...done('object save c1 o1 --file $files/saved'),
  ...done('object store account set --property i=j --property k=l'),
  ...done('object store account unset --property k'),
  has('object store account show', { properties: { I: 'j' } }),
  ...done('object store account unset --property i', 'object delete c1 o1'),
  prints('container delete c1', /409|Conflict/),
  ...done('container save c1'),
  lists('container list --prefix c1', 'c1'),
  ...done('container delete --recursive c1', 'container delete c2 c3'),
  lists('container list --marker c --end-marker d'),
];
