/** Fills a MinIO as applications do, and describes what a server then shows to them. */
import { hash } from 'node:crypto';
import { XMLParser } from 'fast-xml-parser';
import { inParallel } from '#common';
import { uriEncode } from '#common/http/uri-encode';
import { fetch } from '#common/testing/http';
import type { MinioServer } from './minio-server.ts';

export const buckets = ['archive', 'backups', 'photos', 'site'];

/** Five applications, and two keys that must stay refused. */
export const applications = {
  gallery: 'gallery-secret',
  'backup.agent': 'secret with spaces',
  auditor: 'auditor#secret',
  'GALLERY-THUMBS': 'thumbs/secret+1',
  'root-deploy': 'deploy-secret',
  departed: 'departed-secret',
  'revoked-key': 'revoked-secret',
};

const oddNames = [
  ...['a b+c', 'a%20b', 'über/größe €.txt', '日本語/😀', '\uff5e', 'folder/', 'folder/inside'],
  ...['logs.txt', 'logs/1', 'logs-old/1', 'q?a=b&c#d', "it's <b>&amp;", 'x/xl.meta/y', ' lead'],
  ...['back\\slash', `long/${'n'.repeat(255)}`, 'tab\there', '.hidden/.x'],
];

const pathOf = (bucket: string, key: string) => `/${bucket}/${uriEncode(key, true)}`;
/** It differs in every block, and compresses well. */
const bodyOf = (name: string, size: number) => {
  const body = Buffer.alloc(size);
  for (let at = 0; at < size; at += 60_000) body.write(hash('md5', name + at), at);
  return body;
};
const policyOf = (...Statement: object[]) => ({ Version: '2012-10-17', Statement });
const rule = (Effect: string, Action: string[], resource: string, more = {}) => ({
  ...{ Effect, Action, Resource: [`arn:aws:s3:::${resource}`] },
  ...more,
});

async function putMultipart(minio: MinioServer, path: string, sizes: readonly number[]) {
  const { body } = await minio.must('POST', `${path}?uploads`, '', { 'content-type': 'video/mp4' });
  const id = /<UploadId>([^<]+)/.exec(String(body))?.[1];
  let parts = '';
  for (const [at, size] of sizes.entries()) {
    const number = 2 * at + 1;
    const target = `${path}?partNumber=${number}&uploadId=${id}`;
    const { headers } = await minio.must('PUT', target, bodyOf(target, size));
    parts += `<Part><PartNumber>${number}</PartNumber><ETag>${headers.etag}</ETag></Part>`;
  }
  const document = `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`;
  await minio.must('POST', `${path}?uploadId=${id}`, document);
}

/** Stores about `count` versions, besides the odd ones. */
export async function fillObjects(minio: MinioServer, count: number): Promise<void> {
  const versioning = (status: string) =>
    minio.must(
      'PUT',
      '/backups?versioning',
      `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
    );
  for (const bucket of buckets)
    await minio.must(
      'PUT',
      `/${bucket}`,
      '',
      bucket === 'archive' ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {},
    );
  await minio.must('PUT', '/backups/before', 'the null version');
  await versioning('Enabled');
  await minio.must('PUT', '/backups/before', 'a later version');
  for (const name of oddNames)
    await minio.must('PUT', pathOf('photos', name), name.endsWith('/') ? '' : name);
  await minio.must('PUT', '/site/index.html', '<p>Hello', {
    ...{ 'content-type': 'text/html; charset=utf-8', 'cache-control': 'max-age=60' },
    ...{
      'content-language': 'de',
      'content-disposition': 'inline',
      'content-encoding': 'identity',
    },
    ...{ expires: 'Fri, 01 Jan 2100 00:00:00 GMT', 'x-amz-meta-Mixed-Case': 'a, b' },
    'x-amz-checksum-sha256': hash('sha256', '<p>Hello', 'base64'),
  });
  await minio.must('PUT', '/site/private/key', 'closed');
  await minio.must('PUT', '/site/empty');
  await minio.must('PUT', '/site/blocks', bodyOf('blocks', 2 * 2 ** 20 + 1));
  await putMultipart(minio, '/site/film', [5 * 2 ** 20, 5 * 2 ** 20 + 7, 100]);
  await inParallel([...Array(Math.ceil(count / 10)).keys()], 8, async (n) => {
    const put = (path: string, size: number, headers = {}) =>
      minio.must('PUT', path, bodyOf(path + size, size), headers);
    for (let at = 0; at < 5; at++)
      await put(`/photos/${n % 97}/img-${n}-${at}.jpg`, (n * 37 + at) % 9_000, {
        ...{ 'content-type': 'image/jpeg', 'x-amz-meta-owner': `user ${n}` },
        ...(at === 0 && { 'x-amz-tagging': `n=${n}&kind=a%20b` }),
      });
    for (const size of [100, n % 20 === 0 ? 200_000 : 3_000, 50])
      await put(`/backups/db-${n}`, size);
    if (n % 500 === 1) await putMultipart(minio, `/backups/db-${n}`, [5 * 2 ** 20, n]);
    else if (n % 2 === 0) await minio.must('DELETE', `/backups/db-${n}`);
    else await put(`/backups/db-${n}`, 60);
    await put(`/archive/ledger/${n}`, 500, {
      'x-amz-object-lock-mode': n % 2 ? 'COMPLIANCE' : 'GOVERNANCE',
      'x-amz-object-lock-retain-until-date': '2099-01-01T00:00:00Z',
      ...(n % 3 === 0 && { 'x-amz-object-lock-legal-hold': 'ON' }),
    });
  });
}

export async function fillConfiguration(minio: MinioServer): Promise<void> {
  const everyone = { Principal: { AWS: ['*'] } };
  const anonymous = policyOf(
    rule('Allow', ['s3:GetObject'], 'site/*', everyone),
    rule('Deny', ['s3:GetObject'], 'site/private/*', everyone),
  );
  await minio.must('PUT', '/site?policy', JSON.stringify(anonymous));
  const tags = '<Tagging><TagSet><Tag><Key>team</Key><Value>web</Value></Tag></TagSet></Tagging>';
  await minio.must('PUT', '/site?tagging', tags);
  const lifecycleRule = (id: string, action: string) =>
    `<Rule><ID>${id}</ID><Status>Enabled</Status><Filter><Prefix>${id}/</Prefix></Filter><Expiration><Days>36500</Days>${action}</Expiration></Rule>`;
  const purge = '<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>';
  const rules = lifecycleRule('old', '') + lifecycleRule('purged', purge);
  await minio.must(
    'PUT',
    '/backups?lifecycle',
    `<LifecycleConfiguration>${rules}</LifecycleConfiguration>`,
  );
  const retention =
    '<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>3</Days></DefaultRetention></Rule>';
  const lock = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${retention}</ObjectLockConfiguration>`;
  await minio.must('PUT', '/archive?object-lock', lock);
  await minio.admin('set-bucket-quota?bucket=photos', {
    quota: 2 ** 40,
    size: 2 ** 40,
    quotatype: 'hard',
  });

  await minio.admin('add-canned-policy?name=photos', policyOf(rule('Allow', ['s3:*'], 'photos/*')));
  const appending = policyOf(
    rule('Allow', ['s3:*'], 'backups/*'),
    rule('Deny', ['s3:DeleteObject'], 'backups/*'),
  );
  await minio.admin('add-canned-policy?name=append-only', appending);
  const encrypts = { encrypts: true };
  for (const name of ['gallery', 'backup.agent', 'auditor', 'departed'] as const)
    await minio.admin(
      `add-user?accessKey=${name}`,
      { secretKey: applications[name], status: 'enabled' },
      encrypts,
    );
  await minio.admin('update-group-members', { group: 'agents', members: ['backup.agent'] });
  const holders = {
    gallery: 'photos',
    agents: 'append-only',
    auditor: 'readonly',
    departed: 'readwrite',
  };
  for (const [holder, policy] of Object.entries(holders))
    await minio.admin(
      `set-user-or-group-policy?policyName=${policy}&userOrGroup=${holder}&isGroup=${holder === 'agents'}`,
    );
  await minio.admin('set-user-status?accessKey=departed&status=disabled');
  const addKey = (accessKey: keyof typeof applications, more: object) =>
    minio.admin(
      'add-service-account',
      { accessKey, secretKey: applications[accessKey], ...more },
      encrypts,
    );
  await addKey('GALLERY-THUMBS', {
    targetUser: 'gallery',
    policy: policyOf(rule('Allow', ['s3:GetObject'], '*')),
  });
  await addKey('root-deploy', {
    name: 'deploy',
    policy: policyOf(rule('Allow', ['s3:*'], 'site/*')),
  });
  await addKey('revoked-key', { targetUser: 'gallery' });
  await minio.admin('update-service-account?accessKey=revoked-key', { newStatus: 'off' }, encrypts);
}

const parser = new XMLParser({
  parseTagValue: false,
  trimValues: false,
  isArray: (name) =>
    ['Version', 'DeleteMarker', 'Tag', 'Contents', 'CommonPrefixes'].includes(name),
});
const shownHeaders =
  /^(etag|last-modified|expires|cache-control|content-(type|length|language|disposition|encoding)|x-amz-(meta-.*|object-lock-(mode|legal-hold)|tagging-count|checksum-sha256))$/;
const decoded = (key: string) => decodeURIComponent(key.replaceAll('+', ' '));

interface Listed {
  readonly Key: string;
  readonly VersionId: string;
  readonly IsLatest: string;
  readonly LastModified: string;
  readonly ETag?: string;
}

/** A line for each version: its bytes, ETag, time, metadata, tags and locks. */
export async function describeVersions(server: MinioServer, bucket: string): Promise<string[]> {
  const lines: string[] = [];
  for (let markers = '', more = true; more;) {
    const { body } = await server.must(
      'GET',
      `/${bucket}?versions&encoding-type=url&max-keys=500${markers}`,
    );
    const page = parser.parse(String(body)).ListVersionsResult;
    const own = (all: Listed[] = []) => all.filter(({ Key }) => !decoded(Key).startsWith('new/'));
    const nameOf = ({ Key, VersionId, IsLatest, LastModified }: Listed) =>
      `${decoded(Key)} ${VersionId} ${IsLatest} ${LastModified.slice(0, 19)}`;
    lines.push(...own(page.DeleteMarker).map((one) => `${nameOf(one)} deleted`));
    await inParallel(own(page.Version), 8, async (one) => {
      const path = `${pathOf(bucket, decoded(one.Key))}?versionId=${one.VersionId}`;
      const { headers, body } = await server.must('GET', path, '', {
        'x-amz-checksum-mode': 'ENABLED',
      });
      const shown = Object.entries(headers).filter(([name]) => shownHeaders.test(name));
      const until = Date.parse(String(headers['x-amz-object-lock-retain-until-date']));
      const tagging =
        headers['x-amz-tagging-count'] && (await server.must('GET', `${path}&tagging`));
      const tags = String(tagging ? tagging.body : '')
        .match(/<Key>.*?<\/Value>/g)
        ?.sort();
      lines.push(`${nameOf(one)} ${hash('sha1', body)} ${shown.sort().join(';')} ${until} ${tags}`);
    });
    more = page.IsTruncated === 'true';
    markers = `&key-marker=${uriEncode(decoded(page.NextKeyMarker ?? ''), false)}&version-id-marker=${page.NextVersionIdMarker}`;
  }
  return lines.sort();
}

/** The listings by folder, the buckets' rules, and the status of each key's requests. */
export async function describeAccess(server: MinioServer): Promise<Record<string, string>> {
  const seen: Record<string, string> = {};
  const text = async (path: string) => String((await server.must('GET', path)).body);
  for (const query of [
    'delimiter=/',
    'delimiter=/&prefix=logs',
    'prefix=folder/',
    'delimiter=g&prefix=lo',
  ]) {
    const page = parser.parse(
      await text(`/photos?list-type=2&encoding-type=url&${query}`),
    ).ListBucketResult;
    const entries: Record<string, string>[] = [
      page.Contents ?? [],
      page.CommonPrefixes ?? [],
    ].flat();
    const names = entries.map((one) => decoded(one.Key ?? one.Prefix ?? ''));
    seen[query] = names
      .filter((name) => name !== 'new/')
      .sort()
      .join('|');
  }
  const documents = {
    '/backups?versioning': /<Status>\w+/,
    '/backups?lifecycle': /<ID>old</,
    '/archive?object-lock': /<Mode>\w+<\/Mode><Days>\d+/,
    '/site?tagging': /<Tag>.*<\/Tag>/,
    '/minio/admin/v3/get-bucket-quota?bucket=photos': /"quota":\d+/,
  };
  for (const [path, part] of Object.entries(documents))
    seen[path] = String(part.exec(await text(path)));
  const reads = ['/photos/logs.txt', '/backups/before', '/site/index.html', '/site/private/key'];
  for (const path of reads)
    seen[`anonymous ${path}`] = String((await fetch(server.url + path)).status);
  for (const [access_key, secret_key] of Object.entries(applications)) {
    const s3 = server.client({ access_key, secret_key });
    const calls = [
      ...reads.map((path) => ['GET', path]),
      ...['photos', 'backups', 'site'].flatMap((bucket) => [
        ['GET', `/${bucket}?list-type=2&max-keys=1`],
        ['PUT', `/${bucket}/new/probe`],
        ['DELETE', `/${bucket}/new/probe`],
      ]),
    ];
    const statuses = [];
    for (const [method = '', path = ''] of calls)
      statuses.push((await s3.send({ method, path, body: '' })).status);
    seen[access_key] = statuses.join(' ');
  }
  return seen;
}

export async function describeAll(server: MinioServer) {
  const versions: Record<string, string[]> = {};
  for (const bucket of buckets) versions[bucket] = await describeVersions(server, bucket);
  return { versions, access: await describeAccess(server) };
}
