/** Lists a cloud's resources and the digests of their data, before and after an upgrade. */
import { createHash } from 'node:crypto';
import type { CloudInfo } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { AdminClient } from '../admin-client.ts';

const lists: readonly (readonly [service: string, path: string])[] = [
  ...(['users', 'projects', 'domains', 'roles', 'role_assignments'] as const).map(
    (name) => ['identity', `/${name}`] as const,
  ),
  ...(['networks', 'subnets', 'routers', 'ports', 'security-groups'] as const).map(
    (name) => ['network', `/v2.0/${name}`] as const,
  ),
  ['image', '/v2/images'],
  ['block-storage', '/volumes/detail'],
  ['block-storage', '/snapshots/detail'],
  ['block-storage', '/types'],
  ['compute', '/servers/detail'],
  ['compute', '/flavors/detail'],
  ['compute', '/os-keypairs'],
  ['key-manager', '/v1/secrets'],
  ['object-store', '?format=json'],
];

const s3Lists = [
  '/versions?versions',
  '/sealed?uploads',
  '/sealed?list-type=2',
  '/copied?list-type=2',
];

export async function inventoryOf(info: CloudInfo): Promise<Record<string, unknown>> {
  const admin = await AdminClient.open(info);
  const found: Record<string, unknown> = {};
  for (const [service, path] of lists)
    found[`${service}${path}`] = await admin.ask(service, 'GET', path);
  for (const container of ['copied', 'coded']) {
    const objects = await admin.ask('object-store', 'GET', `/${container}?format=json`);
    found[container] = objects;
    for (const { name } of objects) {
      const path = `/${container}/${encodeURIComponent(name)}`;
      const answer = await admin.request('object-store', 'GET', path);
      const own = [...answer.headers].filter(([key]) =>
        /^x-object-meta|^etag|^content-t/.test(key),
      );
      found[`${container}/${name}`] = [answer.status, own, await digestOf(answer)];
    }
  }
  const { images } = await admin.ask('image', 'GET', '/v2/images');
  for (const { id } of images)
    found[`image ${id}`] = await digestOf(
      await admin.request('image', 'GET', `/v2/images/${id}/file`),
    );
  const { secrets } = await admin.ask('key-manager', 'GET', '/v1/secrets');
  for (const { secret_ref } of secrets) {
    const path = `/v1/secrets/${secret_ref.split('/').at(-1)}/payload`;
    const answer = await admin.request('key-manager', 'GET', path, {
      headers: { accept: 'text/plain' },
    });
    found[`secret ${path}`] = await answer.text();
  }
  const s3 = new S3Client(info.endpoints.s3, info.s3);
  try {
    for (const path of s3Lists) {
      const text = (await s3.send({ method: 'GET', path })).body.toString();
      found[`s3${path}`] = text;
      for (const [, key = '', version = ''] of text.matchAll(
        /<Version>.*?<Key>([^<]+)<.*?<VersionId>([^<]+)</gs,
      )) {
        const at = `/versions/${key}?versionId=${version}`;
        found[`s3${at}`] = sum((await s3.send({ method: 'GET', path: at })).body);
      }
    }
    found['s3/sealed/a'] = sum((await s3.send({ method: 'GET', path: '/sealed/a' })).body);
  } finally {
    s3.close();
  }
  return withoutPlace(found, info);
}

const digestOf = async (answer: Response) => sum(Buffer.from(await answer.arrayBuffer()));
const sum = (bytes: Buffer) =>
  `${bytes.length} ${createHash('sha256').update(bytes).digest('hex')}`;

/** Addresses follow the ports that the cloud listens on. */
function withoutPlace(found: object, info: CloudInfo): Record<string, unknown> {
  const origins = new Set(
    Object.values(info.endpoints).map((url) => url.match(/\w+:\/\/[^/]+/)?.[0]),
  );
  let text = JSON.stringify(found);
  for (const origin of origins) if (origin !== undefined) text = text.replaceAll(origin, 'ORIGIN');
  return JSON.parse(text) as Record<string, unknown>;
}

/** The paths at which `now` lacks or changes a value of `then`. Additions are allowed. */
export function changes(then: unknown, now: unknown, path = ''): string[] {
  if (typeof then !== 'object' || then === null)
    return Object.is(then, now)
      ? []
      : [`${path}: ${JSON.stringify(then)} → ${JSON.stringify(now)}`];
  if (typeof now !== 'object' || now === null) return [`${path}: gone`];
  if (Array.isArray(then) && Array.isArray(now) && then.length !== now.length)
    return [`${path}: ${then.length} → ${now.length}`];
  const found = new Map(Object.entries(now));
  return Object.entries(then).flatMap(([key, value]) =>
    changes(value, found.get(key), `${path}/${key}`),
  );
}
