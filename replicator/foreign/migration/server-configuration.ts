/** Reads the configuration of a running MinIO. It sends only GET. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { Failure } from '#common';
import { type S3Endpoint, signedHeaders } from '#common/http/s3-client';
import type { RetryTiming } from '#common/http/store-client';
import { SourceHttp } from '../sources/source-http.ts';
import {
  type BucketDocuments,
  bucketDocumentNames,
  type Census,
  jsonObject,
  type MinioConfiguration,
  parseIamExport,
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
    const [bucket] = await this.buckets();
    if (bucket === undefined) return undefined;
    const text = await this.http.document(await this.get(`/${bucket}?location=`), String);
    return /<LocationConstraint[^>]*>([\w-]+)</.exec(text)?.[1];
  }

  async buckets(): Promise<readonly string[]> {
    return await this.http.document(await this.get('/'), (body) => {
      const text = body.toString();
      assert(text.includes('</ListAllMyBucketsResult>'));
      return [...text.matchAll(/<Bucket>.*?<Name>([\w.-]+)</gs)].map(([, name = '']) => name);
    });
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
    return await this.http.document(response, (archive) => {
      const files = [...readZip(archive)].map(([path, content]) => [
        basename(path, '.json'),
        JSON.parse(content.toString()),
      ]);
      return parseIamExport(Object.fromEntries(files));
    });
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
      return { buckets: new Map(counts) };
    });
  }

  private get(path: string) {
    const headers = signedHeaders(this.target, { method: 'GET', path });
    return this.http.send({ origin: this.target.endpoint, method: 'GET', path, headers });
  }
}
