/** Resources that all command groups use. */
import { has, prints, reaches, type Step } from './steps.ts';

export const setupSteps: readonly Step[] = [
  has('project create friends', { name: 'friends' }, 'friends'),
  has('project create rivals', { name: 'rivals' }, 'rivals'),
  has('user create keeper --password secret1 --project friends', { name: 'keeper' }, 'keeper'),
  prints('role add member --user keeper --project friends', /^$/),
  has('flavor create small --ram 64 --vcpus 1 --disk 1', { name: 'small' }),
  has('flavor create more --ram 128 --vcpus 1 --disk 2 --ephemeral 2', { name: 'more' }),
  has('image create blank --disk-format raw --file $files/blank.raw', { name: 'blank' }, 'blank'),
  has('network create red', { name: 'red' }, 'red'),
  has('subnet create red --network red --subnet-range 10.9.0.0/24', { name: 'red' }),
  has('router create out --external-gateway public', { name: 'out' }),
  prints('router add subnet out red', /^$/),
  // The first free range of the machine.
  prints('subnet list --network public -f value -c Subnet', /^(\d+\.\d+\.\d+)\./, 'outside'),
  reaches('image show blank', { status: 'active' }),
];
