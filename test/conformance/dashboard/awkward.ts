/** Ordinary content that is hard on a table: long names, types and addresses. */
import { until } from '#common/testing/until';
import type { TestCloud } from '../../support/cloud.ts';
import type { ProjectClient } from '../../support/project-client.ts';
import { S3Client } from '../../support/s3-client.ts';
import { put } from './showcase.ts';

const bucket = 'quarterly-reports-of-the-accounting-department-in-northern-eu-1';
const sheet = 'Quarterly_report_2026_Q3_consolidated_with_all_subsidiaries_v2.xlsx';
const sheetType = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet';
const folder = `${'Съешьещёэтихмягкихфранцузскихбулок'.repeat(4)}/`;

const long = (kind: string) => `${kind}_of_the_production_environment_`.padEnd(90, 'WM0');

/** Returns the addresses of its pages. */
export async function fillAwkwardBucket({ info }: Pick<TestCloud, 'info'>): Promise<string[]> {
  const s3 = new S3Client(info.endpoints.s3, info.s3);
  const enabled = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await put(s3, `/${bucket}`);
  await put(s3, `/${bucket}?versioning`, enabled);
  for (const key of [sheet, sheet, folder + sheet, 'a.txt'])
    await put(s3, `/${bucket}/${encodeURIComponent(key)}`, 'cells', { 'Content-Type': sheetType });
  s3.close();
  const tabs = ['access', 'versions', 'space'].map((tab) => `?tab=${tab}`);
  const views = ['', `?file=${sheet}`, `/${encodeURIComponent(folder.slice(0, -1))}`, ...tabs];
  return views.map((view) => `buckets/${bucket}${view}`);
}

interface One {
  readonly id: string;
}

/** Needs the image and the flavor `small` of `fill`. Returns the addresses of the new pages. */
export async function fillAwkwardCloud(client: ProjectClient): Promise<string[]> {
  const post = async (path: string, kind: string, fields: object) => {
    const body = { [kind]: { name: long(kind), ...fields } };
    return (await client.call<Record<string, One>>('POST', path, body))[kind]?.id ?? '';
  };
  const reaches = (path: string, kind: string, status: string) =>
    until(
      () => client.call<Record<string, { status: string }>>('GET', path),
      (found) => found[kind]?.status === status,
    );
  const { me } = await client.call<{ me: { user: One; project: One } }>('GET', '/control/v1/me');
  const { images } = await client.call<{ images: [One] }>('GET', '/image/v2/images');
  const { flavors } = await client.call<{ flavors: (One & { name: string })[] }>(
    'GET',
    '/compute/v2.1/flavors',
  );
  const net = '/network/v2.0';
  const network_id = await post(`${net}/networks`, 'network', {});
  const range = { network_id, cidr: '2001:db8:aaaa:bbbb::/64', ip_version: 6 };
  await post(`${net}/subnets`, 'subnet', range);
  const description = 'Opens the ports of the shop to the offices. '.repeat(5);
  const group = await post(`${net}/security-groups`, 'security_group', { description });
  const server = await post('/compute/v2.1/servers', 'server', {
    imageRef: images[0].id,
    flavorRef: flavors.find(({ name }) => name === 'small')?.id,
    networks: [{ uuid: network_id }],
    security_groups: [{ name: group }],
  });
  const volumes = `/volume/v3/${me.project.id}`;
  const volume = await post(`${volumes}/volumes`, 'volume', { size: 1 });
  await reaches(`${volumes}/volumes/${volume}`, 'volume', 'available');
  await post(`${volumes}/snapshots`, 'snapshot', { volume_id: volume });
  await reaches(`/compute/v2.1/servers/${server}`, 'server', 'ACTIVE');
  await client.call('POST', `/compute/v2.1/servers/${server}/os-volume_attachments`, {
    volumeAttachment: { volumeId: volume },
  });
  await reaches(`${volumes}/volumes/${volume}`, 'volume', 'in-use');
  await client.uploadImage(long('image'), Buffer.alloc(1024 ** 2, 1));
  await client.call('POST', '/identity/v3/projects', { project: { name: long('p').slice(0, 64) } });
  await post('/identity/v3/users', 'user', { description });
  await client.call('POST', `/identity/v3/users/${me.user.id}/credentials/OS-EC2`, {
    tenant_id: me.project.id,
    name: long('key').slice(0, 64),
  });
  return [
    ...[`servers/${server}`, `volumes/${volume}`],
    ...[`networks/${network_id}`, `security-groups/${group}`],
  ];
}
