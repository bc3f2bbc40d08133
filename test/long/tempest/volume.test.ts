/**
 * A selection of Tempest's volume v3 tests, or all with PILEUS_TEST_TEMPEST=all (15 minutes). One
 * may fail, because a managed volume keeps its ID here. Skipped tests need a second back end.
 */
// @covers core/volume
// @needs root guest networks tempest python3-openstackclient python3-gnocchiclient python3-heatclient

import { afterAll, beforeAll, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { runTempest } from './tempest.ts';

const all = process.env.PILEUS_TEST_TEMPEST === 'all';
const some =
  '(admin\\.test_(snapshots_actions|volumes_backup)|' +
  'test_(volumes_(list|negative|get|snapshots_list)|volume_(metadata|transfers)|snapshot_metadata))';
const withoutServers = String.raw`(?!.*\[[^\]]*compute)`;
const regex = String.raw`tempest\.api\.volume\.(?!.*test_unmanage_manage_volume)${all ? '' : withoutServers + some}`;

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('tempest-volume', 'image:\n  guest: true\n');
});
afterAll(() => cloud.remove());

/** The guest's image is built and registered in the background. */
async function guestImage(): Promise<string> {
  const env = { OS_CLIENT_CONFIG_FILE: `${cloud.data}/clouds.yaml`, OS_CLOUD: 'pileus' };
  const args = ['image', 'list', '--status', 'active', '-f', 'value', '-c', 'ID'];
  const list = async () => (await runOk('/usr/bin/openstack', args, { env })).trim();
  await until(async () => expect(await list()).toMatch(/^[0-9a-f-]{36}$/), { timeoutMs: 150_000 });
  return await list();
}

it(`passes tempest’s volume tests (${all ? 'all' : 'some'})`, async () => {
  const image = await guestImage();
  const { passed, failed } = await runTempest(cloud.info, regex, {
    service_available: { cinder: true, glance: true, nova: true, neutron: true },
    image: { disk_formats: 'raw,qcow2', container_formats: 'bare' },
    compute: {
      image_ref: image,
      image_ref_alt: image,
      flavor_ref: '1',
      flavor_ref_alt: '2',
      max_microversion: 'latest',
    },
    volume: {
      storage_protocol: 'nbd',
      vendor_name: 'Pileus',
      max_microversion: 'latest',
      build_timeout: 120,
      manage_volume_ref: 'source-name,volume-%s',
      manage_snapshot_ref: 'source-name,_snapshot-%s',
    },
    'compute-feature-enabled': { enable_instance_password: true },
    'volume-feature-enabled': {
      manage_snapshot: true,
      manage_volume: true,
      extend_attached_volume: true,
      extend_attached_encrypted_volume: true,
    },
  });
  expect(failed).toEqual([]);
  expect(passed).toBeGreaterThanOrEqual(all ? 190 : 75);
}, 1_800_000);
