/** A real MinIO with the bucket `offsite`, and a key that may only read it. */
import { join } from 'node:path';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { MinioServer, rootKeys } from './minio-server.ts';
import { installPrograms } from './programs.ts';

export const readerKeys = { access_key: 'reader', secret_key: 'only-for-reading' };

export async function startOffsite(folder: string, host?: string): Promise<MinioServer> {
  const program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  const minio = await MinioServer.create(folder, program, host);
  await minio.start();
  await minio.must('PUT', '/offsite');
  const Resource = ['arn:aws:s3:::offsite', 'arn:aws:s3:::offsite/*'];
  const Statement = [{ Effect: 'Allow', Action: ['s3:GetObject', 's3:ListBucket'], Resource }];
  await minio.admin('add-canned-policy?name=reading', { Version: '2012-10-17', Statement });
  const user = { secretKey: readerKeys.secret_key, status: 'enabled' };
  await minio.admin('add-user?accessKey=reader', user, { encrypts: true });
  await minio.admin('set-user-or-group-policy?policyName=reading&userOrGroup=reader&isGroup=false');
  return minio;
}

/** A section of the recipe for the loss of a site, with this store's address and keys. */
export const lostSiteScript = (section: string, { url }: MinioServer): string =>
  scriptOf('recipes/lost-site.md', section)
    .replace('https://s3.example.org', url)
    .replace('WRITER-SECRET', `'${rootKeys.secret_key}'`)
    .replace('WRITER', rootKeys.access_key)
    .replace('READER-SECRET', readerKeys.secret_key)
    .replace('READER', readerKeys.access_key);
