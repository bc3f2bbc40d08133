/** Creates a resource of every kind, with the APIs and commands of the first release. */

import { until } from '#common/testing/until';
import { withNbd } from '../../../bench/nbd-client.ts';
import type { CloudInfo } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { AdminClient } from '../admin-client.ts';
import type { ReleasedProgram } from './released.ts';

export const settings = `
image: { guest: false }
cloud: { partPower: 6 }
identity: { passwordCostLog2: 10 }
network: { backend: none }
compute: { hypervisor: fake }
proxy: { erasurePolicies: cold=2+1 }
`;

const body = (name: string, bytes: number) => Buffer.alloc(bytes, `${name} `);

/** What the APIs' listings do not show. */
export interface Filled {
  /** An unfinished upload with one of its two parts. */
  readonly upload: { readonly id: string; readonly part: string };
  /** The contents of volumes and snapshots, by name. */
  readonly volumes: Readonly<Record<string, number>>;
}

export async function fill(
  program: ReleasedProgram,
  data: string,
  info: CloudInfo,
): Promise<Filled> {
  const admin = await AdminClient.open(info);
  await fillServices(admin);
  await fillSwift(admin);
  const upload = await fillS3(info);
  return { upload, volumes: await fillVolumes(program, data) };
}

async function fillServices(admin: AdminClient): Promise<void> {
  const ask = admin.ask.bind(admin);
  const { project } = await ask('identity', 'POST', '/projects', { project: { name: 'team' } });
  const user = { name: 'ada', password: 'pass-word-1', default_project_id: project.id };
  const made = await ask('identity', 'POST', '/users', { user });
  const { roles } = await ask('identity', 'GET', '/roles?name=member');
  await ask(
    'identity',
    'PUT',
    `/projects/${project.id}/users/${made.user.id}/roles/${roles[0].id}`,
  );

  const { network } = await ask('network', 'POST', '/v2.0/networks', {
    network: { name: 'inside' },
  });
  const subnet = { name: 'inside', network_id: network.id, ip_version: 4, cidr: '10.1.0.0/24' };
  const { subnet: at } = await ask('network', 'POST', '/v2.0/subnets', { subnet });
  const { router } = await ask('network', 'POST', '/v2.0/routers', { router: { name: 'out' } });
  await ask('network', 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, {
    subnet_id: at.id,
  });
  const rule = { direction: 'ingress', protocol: 'tcp', port_range_min: 22, port_range_max: 22 };
  const group = { security_group: { name: 'ssh' } };
  const { security_group } = await ask('network', 'POST', '/v2.0/security-groups', group);
  await ask('network', 'POST', '/v2.0/security-group-rules', {
    security_group_rule: { ...rule, security_group_id: security_group.id },
  });

  const secret = { name: 'certificate', payload: 'a secret', payload_content_type: 'text/plain' };
  await ask('key-manager', 'POST', '/v1/secrets', secret);

  const image = { name: 'disk', disk_format: 'raw', container_format: 'bare', os_distro: 'debian' };
  const { id } = await ask('image', 'POST', '/v2/images', image);
  await admin.request('image', 'PUT', `/v2/images/${id}/file`, {
    headers: { 'content-type': 'application/octet-stream' },
    body: body('image', 2 * 1024 * 1024),
  });
  await ask('compute', 'POST', '/os-keypairs', { keypair: { name: 'mine' } });
  const { flavors } = await ask('compute', 'GET', '/flavors');
  const server = {
    name: 'web',
    imageRef: id,
    flavorRef: flavors[0].id,
    key_name: 'mine',
    metadata: { purpose: 'upgrade' },
  };
  const { server: web } = await ask('compute', 'POST', '/servers', { server });
  const untilIs = (status: string) =>
    until(
      () => ask('compute', 'GET', `/servers/${web.id}`),
      (shown) => shown.server.status === status,
    );
  await untilIs('ACTIVE');
  // The simulated guest exists only in the process's memory, and would stop with it.
  await ask('compute', 'POST', `/servers/${web.id}/action`, { 'os-stop': null });
  await untilIs('SHUTOFF');
}

async function fillSwift(admin: AdminClient): Promise<void> {
  const put = async (path: string, headers = {}, content?: Buffer) => {
    const init = { headers, ...(content === undefined ? {} : { body: content }) };
    const { status } = await admin.request('object-store', 'PUT', path, init);
    if (status !== 201) throw new Error(`PUT ${path}: ${status}`);
  };
  await put('/copied', { 'x-container-meta-colour': 'green' });
  await put('/copied/small', { 'x-object-meta-who': 'ada' }, body('small', 100));
  await put('/copied/medium', {}, body('medium', 300_000));
  await put('/copied/large', {}, body('large', 9_000_000));
  await put('/copied/empty', {}, Buffer.alloc(0));
  await put(`/copied/${encodeURIComponent(`größe-${'ü'.repeat(200)}`)}`, {}, body('long', 2_000));
  await put('/copied/whole', { 'x-object-manifest': 'copied/s' }, Buffer.alloc(0));
  await put('/coded', { 'x-storage-policy': 'cold' });
  await put('/coded/large', {}, body('coded', 5_000_000));
}

async function fillS3(info: CloudInfo): Promise<Filled['upload']> {
  const s3 = new S3Client(info.endpoints.s3, info.s3);
  const send = async (method: string, path: string, content?: Buffer | string, headers = {}) => {
    const call = { method, path, headers, ...(content === undefined ? {} : { body: content }) };
    const answer = await s3.send(call);
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.body}`);
    return answer;
  };
  try {
    await send('PUT', '/versions');
    const versioning =
      '<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status></VersioningConfiguration>';
    await send('PUT', '/versions?versioning', versioning);
    for (const version of ['one', 'two', 'three'])
      await send('PUT', '/versions/a', body(version, 20_000));
    await send('PUT', '/versions/gone', 'was here');
    await send('DELETE', '/versions/gone');
    await send('PUT', '/sealed');
    await send('PUT', '/sealed/a', body('sealed', 400_000), {
      'x-amz-server-side-encryption': 'AES256',
    });
    await send('PUT', '/sealed/tagged', 'x', { 'x-amz-tagging': 'colour=green' });
    const begun = await send('POST', '/sealed/upload?uploads');
    const id = /<UploadId>([^<]+)/.exec(begun.body.toString())?.[1] ?? '';
    const path = `/sealed/upload?partNumber=1&uploadId=${encodeURIComponent(id)}`;
    const part = await send('PUT', path, body('part 1', 5 * 1024 * 1024));
    return { id, part: part.headers.etag ?? '' };
  } finally {
    s3.close();
  }
}

/** Each volume has its own pattern in its first MiB. `kept` was overwritten after its snapshot. */
async function fillVolumes(program: ReleasedProgram, data: string): Promise<Filled['volumes']> {
  const at = ['--data', data];
  const write = async (name: string, seed: number) => {
    const { nbd } = (await program.json(['volume', 'show', name, ...at])) as { nbd: string };
    await withNbd(nbd, async (disk) => {
      await disk.write(0, Buffer.alloc(1024 * 1024, seed));
      await disk.flush();
    });
  };
  const create = (...args: string[]) =>
    program.json(['volume', 'create', ...args, '--size', '1MiB', '--export', ...at]);
  await create('--name', 'kept', '--retention', '86400');
  await write('kept', 1);
  await program.json(['volume', 'snapshot', 'kept', '--name', 'before', ...at]);
  await program.json(['volume', 'backup', 'kept', '--container', 'x-backups', ...at]);
  await write('kept', 2);
  await program.json(['volume', 'clone', 'kept', 'copy', '--snapshot', 'before', ...at]);
  await create('--name', 'sealed', '--encrypt');
  await write('sealed', 3);
  return { kept: 2, copy: 1, sealed: 3 };
}
