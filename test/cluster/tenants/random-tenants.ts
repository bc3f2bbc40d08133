/** Fills a cloud with random tenants, by the calls of the commands and by S3, and not by a file. */
import type { Random } from '#common';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { S3Client } from '../../support/s3-client.ts';

/** YAML gives most of these a type. */
const projects = ['no', '010', '2026-01-01', 'Lab: é'];

export async function createRandomTenants(folder: DataFolder, random: Random, s3Url: string) {
  const oneOf = <T>(...all: [T, ...T[]]): T => all[random.below(all.length)] ?? all[0];
  const maybe = <T>(...all: [T, ...T[]]) => oneOf<T | undefined>(undefined, oneOf(...all));
  const users: string[] = [];
  for (const [at, project] of projects.entries()) {
    const name = `1e${at}`;
    const owner = { name, project, password: 'a password', role: 'member', s3: true };
    const { s3: key = { access_key: '', secret_key: '' }, project_id: id } = await call(
      folder,
      'user-create',
      owner,
    );
    const limits = {
      'object.bytes': oneOf(null, 1_000, 2 ** 40),
      'volume.gigabytes': oneOf(null, -1, 7),
    };
    await call(folder, 'quota-set', {
      name: project,
      limits: {
        ...limits,
        'volume.snapshots': oneOf(null, 3),
        'object.requests_per_second': oneOf(null, 9_000),
      },
    });
    users.push(name);
    const s3 = new S3Client(s3Url, key);
    for (const container of [`${at}.10`, `bucket-${at}`, `00${at}`]) {
      const named = { project, container };
      const quota = { quotaBytes: maybe(0, 999, 2 ** 30), quotaObjects: maybe(5) };
      await call(folder, 'bucket-create', { ...named, ...quota, access: maybe('read', 'list') });
      const rates = { 'object.bytes_per_second': oneOf(null, 2 ** 30) };
      await call(folder, 'quota-set', { name: project, bucket: container, limits: rates });
      const objectLock = maybe<object>(
        {},
        { mode: 'GOVERNANCE', years: 1 },
        { mode: 'COMPLIANCE', days: 2 },
      );
      const versioning = objectLock ? true : maybe(true);
      await call(folder, 'bucket-set', {
        ...{ ...named, objectLock, versioning, expireVersionsDays: versioning && maybe(3) },
        ...{ expireDays: maybe(1, 400), encryption: maybe(true), website: maybe(true) },
        corsOrigins: maybe(['*'], ['https://b.example', 'https://a.example']),
      });
      if (!objectLock && maybe(true))
        await call(folder, 'bucket-set', { ...named, versioning: false });
      for (const [query, body] of Object.entries(
        documentsOf(container, `arn:aws:iam::${id}:user/${name}`),
      )) {
        const reply =
          maybe(true) &&
          (await s3.send({ method: 'PUT', path: `/${container}?${query}`, body: oneOf(...body) }));
        if (reply && reply.status >= 300) throw new Error(String(reply.body));
      }
      if (maybe(true))
        await call(folder, 'bucket-public', { ...named, access: 'off', keepLinks: true });
      if (maybe(true)) {
        await call(folder, 'user-iam-create', {
          name: container,
          container,
          readOnly: maybe(true),
        });
        users.push(`${project}:${container}`);
      }
      await call(folder, 'bucket-grant', {
        ...named,
        user: oneOf(name, ...users),
        readOnly: maybe(true),
      });
    }
    s3.close();
    for (const user of new Set(['1e0', name]))
      await call(folder, 'user-role', { name: user, project, role: oneOf('reader', 'manager') });
    await call(folder, 'volume-create', {
      ...{ name: oneOf('null', 'a disk'), project, size: oneOf(2 ** 20 + 512, 2 ** 31) },
      ...{ snapshots: maybe('monthly=2', 'daily=7,weekly=4'), retentionS: maybe(60) },
      ...{ encrypt: maybe('default'), durability: maybe('local') },
    });
  }
  for (const name of users.filter((one) => one.includes(':')))
    await call(folder, 'user-key-create', {
      name,
      keyName: maybe('on'),
      expiresAtMs: maybe(4e12 + 1),
    });
  for (const name of users) if (maybe(true)) await call(folder, 'user-disable', { name });
}

function documentsOf(bucket: string, user: string): Record<string, [string, ...string[]]> {
  const policy = (Principal: object | string) => {
    const Condition = { Bool: { 'aws:SecureTransport': true } };
    const rule = {
      Effect: 'Allow',
      Principal,
      Action: 's3:GetObject',
      Resource: `arn:aws:s3:::${bucket}/*`,
      Condition,
    };
    return JSON.stringify({ Version: '2012-10-17', Statement: [rule] });
  };
  return {
    tagging: [
      '<Tagging><TagSet><Tag><Key>off</Key><Value>1.0</Value></Tag><Tag><Key>empty</Key><Value></Value></Tag></TagSet></Tagging>',
    ],
    lifecycle: [
      '<LifecycleConfiguration><Rule><ID>tmp</ID><Filter><Prefix>~</Prefix></Filter><Status>Enabled</Status><Expiration><Days>2</Days></Expiration></Rule></LifecycleConfiguration>',
    ],
    policy: [policy('*'), policy({ AWS: user })],
  };
}
