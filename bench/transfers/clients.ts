/** The command lines with which real S3 clients copy a folder to a bucket and back. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { runToolSync } from '#common/system/tools';
import type { S3Session } from '../session.ts';

export interface S3Access {
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secretKey: string;
  readonly bucket?: string;
  /** The CA of an `https` endpoint. */
  readonly caFile?: string | undefined;
  /** The class that selects the store's erasure code. Only rclone sends it. */
  readonly storageClass?: string | undefined;
  /** On 127.0.0.1. */
  readonly sftpPort?: number | undefined;
}

export interface Copy {
  readonly access: S3Access;
  /** The local folder, and the key prefix in `bucket`. */
  readonly folder: string;
  readonly prefix: string;
}

export interface Client {
  /** Runs once for each store. */
  prepare?(access: S3Access): string[];
  upload(copy: Copy): string[];
  download(copy: Copy): string[];
  /** It skips content that the store has, so each round needs new files. */
  readonly deduplicates?: true;
}

export const bucketOf = ({ bucket = 'transfers' }: S3Access): string => bucket;

export function sessionAt({ endpoint: origin, accessKey, secretKey }: S3Access): S3Session {
  return { dialect: 's3', origin, accessKey, secretKey, basePath: '', region: 'us-east-1' };
}

/** The clients get no other environment, so they find no configuration or credentials. */
export function clientEnvironment(access: S3Access, home: string): Record<string, string> {
  const { endpoint, accessKey, secretKey, caFile, storageClass } = access;
  return {
    HOME: home,
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_DEFAULT_REGION: 'us-east-1',
    AWS_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    RCLONE_S3_PROVIDER: 'Minio',
    RCLONE_S3_ENDPOINT: endpoint,
    RCLONE_S3_ACCESS_KEY_ID: accessKey,
    RCLONE_S3_SECRET_ACCESS_KEY: secretKey,
    RESTIC_PASSWORD: 'benchmark',
    SSH_ASKPASS: join(import.meta.dirname, 'print-secret.sh'),
    SSH_ASKPASS_REQUIRE: 'force',
    ...(storageClass !== undefined && { RCLONE_S3_STORAGE_CLASS: storageClass }),
    ...(caFile !== undefined && { SSL_CERT_FILE: caFile }),
  };
}

/** Whole-file checksums cost only the client. It still sends the MD5 of each part. */
const rcloneCopy = [
  ...['copy', '--retries', '1', '--low-level-retries', '1', '--ignore-checksum'],
  ...['--s3-disable-checksum', '--s3-chunk-size', '16M', '--s3-upload-cutoff', '16M'],
  ...['--multi-thread-cutoff', '16M', '--s3-no-check-bucket'],
];

const awsCopy = ({ endpoint, caFile }: S3Access) => [
  ...['--endpoint-url', endpoint, ...(caFile === undefined ? [] : ['--ca-bundle', caFile])],
  ...['s3', 'cp', '--recursive', '--only-show-errors'],
];

const s5cmdCopy = ({ endpoint }: S3Access) => [
  ...['--endpoint-url', endpoint, '--numworkers', '32', '--retry-count', '0', '--log', 'error'],
  ...['cp', '--part-size', '16'],
];

const resticOn = (access: S3Access) => [
  '--quiet',
  '-r',
  `s3:${access.endpoint}/${bucketOf(access)}/restic`,
];

/** Not `scp` or `put -r`, which set attributes: MinIO refuses that. */
function sftpBatch({ access, folder }: Copy, ...commands: string[]): string[] {
  const batch = `${folder}.batch`;
  fs.writeFileSync(batch, commands.join('\n'));
  const options = [
    ...['BatchMode=no', 'PreferredAuthentications=password', `User=${access.accessKey}`],
    ...['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', `Port=${access.sftpPort}`],
  ];
  return ['-q', '-F', 'none', ...options.map((one) => `-o${one}`), '-b', batch, '127.0.0.1'];
}

const rcloneSftp = ({ accessKey, secretKey, sftpPort }: S3Access) => [
  ...[...rcloneCopy, '--sftp-host', '127.0.0.1', '--sftp-port', `${sftpPort}`],
  ...['--sftp-user', accessKey, '--sftp-shell-type', 'none', '--sftp-set-modtime=false'],
  ...['--sftp-pass', runToolSync(['rclone', 'obscure', '--', secretKey]).trim()],
];

export const rcloneOverSftp: Client = {
  upload: (copy) => [...rcloneSftp(copy.access), copy.folder, `:sftp:/${pathOf(copy)}`],
  download: (copy) => [...rcloneSftp(copy.access), `:sftp:/${pathOf(copy)}`, copy.folder],
};

export const clients = {
  sftp: {
    upload: (copy) => sftpBatch(copy, `mkdir /${pathOf(copy)}`, `put * /${pathOf(copy)}/`),
    download: (copy) =>
      sftpBatch(copy, `lmkdir "${copy.folder}"`, `get /${pathOf(copy)}/* "${copy.folder}"`),
  },
  rclone: {
    upload: (copy) => [...rcloneCopy, copy.folder, `:s3:${pathOf(copy)}`],
    download: (copy) => [...rcloneCopy, `:s3:${pathOf(copy)}`, copy.folder],
  },
  aws: {
    upload: (copy) => [...awsCopy(copy.access), copy.folder, urlOf(copy)],
    download: (copy) => [...awsCopy(copy.access), urlOf(copy), copy.folder],
  },
  s5cmd: {
    upload: (copy) => [...s5cmdCopy(copy.access), `${copy.folder}/`, urlOf(copy)],
    download: (copy) => [...s5cmdCopy(copy.access), `${urlOf(copy)}*`, copy.folder],
  },
  restic: {
    prepare: (access) => [...resticOn(access), 'init', '--repository-version', '1'],
    upload: ({ access }) => [...resticOn(access), 'backup', '.'],
    download: ({ access, folder }) => [...resticOn(access), 'restore', 'latest', '-t', folder],
    deduplicates: true,
  },
} as const satisfies Record<string, Client>;

export type ClientName = keyof typeof clients;

const pathOf = ({ access, prefix }: Copy): string => `${bucketOf(access)}/${prefix}`;
const urlOf = (copy: Copy): string => `s3://${pathOf(copy)}/`;
