/** Sample buckets, for tests and pictures. */
import { noise } from '#common/testing/noise';
import type { TestCloud } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';

const objects: readonly (readonly [key: string, type: string, kib: number])[] = [
  ['drafts/outline.md', 'text/markdown', 3],
  ['photos/team.jpg', 'image/jpeg', 820],
  ['press/release.txt', 'text/plain', 4],
  ['brand-guidelines.pdf', 'application/pdf', 2_470],
  ['hero-banner.png', 'image/png', 1_310],
  ['index.html', 'text/html', 14],
  ['keynote.mp4', 'video/mp4', 18_900],
  ['manifest.json', 'application/json', 2],
  ['press-kit.zip', 'application/zip', 6_240],
  ['product-shot.jpg', 'image/jpeg', 742],
  ['signups.csv', 'text/csv', 96],
];

const lifecycle = `<LifecycleConfiguration>
<Rule><ID>expire-drafts</ID><Filter><And><Prefix>launch/drafts/</Prefix><Tag><Key>scratch</Key><Value>yes</Value></Tag></And></Filter><Status>Enabled</Status><Expiration><Days>7</Days></Expiration></Rule>
<Rule><ID>trim-history</ID><Filter/><Status>Enabled</Status><NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>
</LifecycleConfiguration>`;

export const publicPolicy = (bucket: string): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: `arn:aws:s3:::${bucket}/*`,
      },
    ],
  });

export async function put(
  s3: S3Client,
  path: string,
  body: Buffer | string = '',
  headers: Record<string, string> = {},
): Promise<void> {
  const answer = await s3.send({
    method: 'PUT',
    path,
    body,
    headers: { 'Content-Type': 'text/plain', ...headers },
  });
  if (answer.status >= 300) throw new Error(`PUT ${path}: ${answer.status} ${answer.body}`);
}

/** Returns the addresses of their pages. */
export async function fillBuckets({ info }: Pick<TestCloud, 'info'>): Promise<readonly string[]> {
  const s3 = new S3Client(info.endpoints.s3, info.s3);
  for (const bucket of ['backups', 'media', 'website']) await put(s3, `/${bucket}`);
  await put(
    s3,
    '/media?versioning',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  );
  await put(s3, '/media?lifecycle', lifecycle);
  await put(s3, '/website?policy', publicPolicy('website'));
  for (const [key, type, kib] of objects)
    await put(s3, `/media/launch/${key}`, noise(kib * 1024, key), { 'Content-Type': type });
  await put(
    s3,
    '/media/launch/signups.csv',
    'day,region,signups\n2026-03-02,eu,412\n2026-03-02,us,388\n2026-03-03,eu,530\n',
    { 'Content-Type': 'text/csv', 'x-amz-meta-source': 'crm', 'x-amz-tagging': 'team=growth' },
  );
  s3.close();
  return [
    'buckets/media/launch',
    'buckets/media/launch?file=signups.csv',
    'buckets/website?tab=access',
    ...['lifecycle', 'versions', 'replication', 'metrics', 'settings'].map(
      (tab) => `buckets/media?tab=${tab}`,
    ),
  ];
}
