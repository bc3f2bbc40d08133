/** Boots a server with the `openstack` client, logs in, and attaches a volume while it runs. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { run, type TestCloud } from '../../support/cloud.ts';

export interface Tour {
  readonly flavor: string;
  readonly image: string;
  /** The volume's name in the server; false if the driver must refuse to attach it. */
  readonly device?: string | false;
}

const cleanUp = `
openstack server delete --wait web
openstack floating ip delete $address
openstack volume delete data
openstack router remove subnet out inside && openstack router delete out
openstack network delete inside
openstack keypair delete mine
openstack security group rule delete $(openstack security group rule list --protocol tcp -f value -c ID default)`;

/** Deletes what it created, so that one cloud can run it for each kind of host. */
export async function serverTour(
  cloud: TestCloud,
  { flavor, image, device = '/dev/vdb' }: Tour,
): Promise<void> {
  const cwd = fs.mkdtempSync(join(dirname(cloud.data), 'tour-'));
  const refusal = device === false ? ' 2>&1 | grep "not supported"' : '';
  const tour = `
ssh-keygen -q -t ed25519 -N '' -f key && openstack keypair create --public-key key.pub mine
openstack network create inside
openstack subnet create --network inside --subnet-range 10.1.0.0/24 inside
openstack router create --external-gateway public out && openstack router add subnet out inside
openstack security group rule create --protocol tcp --dst-port 22 default
openstack server create --image ${image} --flavor ${flavor} --network inside --key-name mine --wait web
address=$(openstack floating ip create -f value -c floating_ip_address public)
openstack server add floating ip web $address
ssh -i key -o StrictHostKeyChecking=accept-new -o ConnectionAttempts=90 root@$address
openstack volume create --size 1 data && openstack server add volume web data${refusal}`;
  const useVolume = `until [ -e ${device} ]; do sleep 1; done; echo on-the-volume | dd of=${device} conv=fsync,notrunc; head -n 1 ${device}`;
  const script = [
    `. ${cloud.data}/openrc`,
    // ssh finds the home directory without the environment.
    'ssh() { command ssh -F none -o UserKnownHostsFile=known_hosts -o BatchMode=yes "$@"; }',
    tour,
    device === false ? '' : `ssh -i key root@$address '${useVolume}'`,
    cleanUp,
  ];
  const ran = await run('bash', ['-exc', script.join('\n')], {
    cwd,
    input: 'echo logged-in-$(id -u)\n',
    timeoutMs: 850_000,
  });
  expect(ran.code, ran.stderr.slice(-1_500)).toBe(0);
  expect(ran.stdout).toContain('logged-in-0');
  if (device !== false) expect(ran.stdout).toContain('on-the-volume');
}
