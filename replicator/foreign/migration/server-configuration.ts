/** Reads the configuration of a running MinIO. It sends only GET. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { Failure } from '#common';
import { type S3Endpoint, signS3 } from '#common/http/s3-client';
import type { RetryTiming } from '#common/http/store-client';
import { importRefused } from '#objects';
import { SourceHttp } from '../sources/source-http.ts';
import {
  type BucketDocuments,
  bucketDocumentNames,
  type Census,
  isServedBucket,
  jsonObject,
  type MinioConfiguration,
  parseIamExport,
  replicatorKey,
} from './minio-configuration.ts';
import { readZip } from './read-zip.ts';

const adminPath = '/minio/admin/v3';

export class ServerConfiguration implements MinioConfiguration {
  private readonly target: S3Endpoint;
  private readonly http: SourceHttp;

  constructor(target: S3Endpoint & { readonly caFile?: string }, timing: RetryTiming) {
    const { endpoint, caFile } = target;
    this.target = target;
    this.http = new SourceHttp({ ...timing, name: endpoint, settings: caFile ? { caFile } : {} });
  }

  /** MinIO refuses signatures for another region, and names its own. */
  async findRegion(): Promise<string | undefined> {
    const bucket = (await this.buckets()).find(isServedBucket);
    if (bucket === undefined) return undefined;
    const text = await this.http.document(await this.get(`/${bucket}?location=`), String);
    return /<LocationConstraint[^>]*>([\w-]+)</.exec(text)?.[1];
  }

  async buckets(): Promise<readonly string[]> {
    return await this.http.document(await this.get('/'), (body) => {
      const text = body.toString();
      assert(text.includes('</ListAllMyBucketsResult>'));
      return [...text.matchAll(/<Bucket>.*?<Name>([^<]+)</gs)].map(([, name = '']) => name);
    });
  }

  /**
   * The buckets with counted versions, or IDs on their first page. Listing all objects would take
   * hours.
   */
  async findVersioned(): Promise<string[]> {
    const found: string[] = [];
    const { buckets: counts } = await this.census();
    for (const bucket of (await this.buckets()).filter(isServedBucket)) {
      const page = await this.http.document(await this.get(`/${bucket}?versions=`), String);
      if (counts.get(bucket)?.versions || /<VersionId>[0-9a-f-]{36}</.test(page))
        found.push(bucket);
    }
    return found;
  }

  async documents(bucket: string): Promise<BucketDocuments> {
    const documents: BucketDocuments = {};
    for (const name of bucketDocumentNames) {
      const response = await this.get(
        name === 'quota' ? `${adminPath}/get-bucket-quota?bucket=${bucket}` : `/${bucket}?${name}=`,
      );
      if (response.status === 404 || response.status === 501) continue;
      documents[name] = await this.http.document(response, String);
    }
    return documents;
  }

  async iam() {
    const response = await this.get(`${adminPath}/export-iam`);
    if (response.status === 426) return undefined;
    if (response.status >= 400 && response.status <= 501 && response.status !== 500)
      throw new Failure(
        'invalid',
        'import-refused',
        response.status === 403
          ? `${this.target.endpoint} refuses to export its users to the key ${this.target.accessKey}. Give MinIO's root user and password`
          : `${this.target.endpoint} does not serve MinIO's admin API. Give the address of MinIO's S3 port. For another store, use: pileus bucket import`,
      );
    const iam = await this.http.document(response, (archive) => {
      const files = [...readZip(archive)].map(([path, content]) => [
        basename(path, '.json'),
        JSON.parse(content.toString()),
      ]);
      return parseIamExport(Object.fromEntries(files));
    });
    // MinIO hides buckets and locks from any other key, and its service accounts are not root's.
    const { endpoint, accessKey } = this.target;
    if (
      iam.users.has(accessKey) ||
      iam.serviceAccounts.has(accessKey) ||
      accessKey === replicatorKey
    )
      throw importRefused(
        `The key ${accessKey} is not the root user of ${endpoint}, and may not see everything. Give MinIO's root user and password`,
      );
    return iam;
  }

  /** The counts of MinIO's scanner, which reads the drives by itself. */
  async census(): Promise<Census> {
    return await this.http.document(await this.get(`${adminPath}/datausageinfo`), (body) => {
      const usage = jsonObject(jsonObject(JSON.parse(body.toString())).bucketsUsageInfo);
      const counts = Object.entries(usage).map(([bucket, value]) => {
        const { objectsCount: keys, versionsCount: versions = 0 } = jsonObject(value);
        assert(typeof keys === 'number' && typeof versions === 'number');
        return [bucket, { keys, versions }] as const;
      });
      return { buckets: new Map(counts), omitsUnversioned: true };
    });
  }

  private get(path: string) {
    return this.http.send(signS3(this.target, { method: 'GET', path }));
  }
}
