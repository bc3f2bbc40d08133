/** Imports from real MinIO and Swift under writes. `PILEUS_TEST_IMPORT_OBJECTS` sets the size. */
// @covers replicator/foreign objects/import
// @needs python3-swift

import { hash, randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import * as http from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { uriEncode } from '../../common/http/uri-encode.ts';
import { freePortBase, TestCloud } from '../support/cloud.ts';
import { installPrograms, unpackDebianPackage } from '../support/programs.ts';
import { S3Client, type S3ClientResponse } from '../support/s3-client.ts';
import { daemonFolder, host, startDaemon } from './daemon.ts';

type Headers = Record<string, string>;
type Store = (
  method: string,
  path: string,
  body?: Buffer | string,
  headers?: Headers,
) => Promise<S3ClientResponse>;

const count = Number(process.env.PILEUS_TEST_IMPORT_OBJECTS ?? 1_200);
const secret = 'source-secret';
const awkward = [
  'a b+c%20&<d>?#',
  ' März/日本語/😀 ',
  'folder/',
  '007',
  'tab\there',
  '.hidden',
  'line\nbreak\r',
  `~*()'!;=,:@$"[\\]%`,
  'e\u0301\uffee',
  `${'long'.repeat(60)}/`.repeat(4).concat('end'),
].map((key) => uriEncode(key, true));
const content = {
  'content-type': 'text/x-old',
  'cache-control': 'max-age=7',
  'content-encoding': 'gzip',
};
const keptHeader =
  /^(etag|last-modified|cache-control|content-(type|length|encoding|range)|x-(amz|object)-(meta-.*|version-id|manifest|mp-parts-count|object-lock-(mode|legal-hold))|x-static-large-object|x-symlink-.*|x-delete-at)$/;

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('import', undefined, ['--only', 'storage']);
});
afterAll(() => cloud.remove());

const command = (...args: string[]) =>
  cloud.pileus(['bucket', 'import', ...args], { timeoutMs: 600_000 });
const nameSource = (old: object) =>
  fs.writeFileSync(join(cloud.data, 'import-sources.yaml'), stringify({ old }), { mode: 0o600 });

function s3Store(endpoint = cloud.info.endpoints.s3, keys = cloud.info.s3): Store {
  const client = new S3Client(endpoint, keys);
  onTestFinished(() => client.close());
  return (method, path, body, headers = {}) =>
    client.send({ method, path, headers, ...(body && { body }) });
}

function swiftStore({ url, token }: { readonly url: string; readonly token: string }): Store {
  return async (method, path, body, given) => {
    const options = {
      method,
      path: new URL(url).pathname + path,
      headers: { ...given, 'x-auth-token': token },
    };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      http.request(url, options, resolve).on('error', reject).end(body);
    });
    return {
      status: response.statusCode ?? 0,
      headers: response.headers,
      body: await buffer(response),
    };
  };
}

const succeeding =
  (store: Store): Store =>
  async (...request) => {
    const answer = await store(...request);
    expect(
      answer.status,
      `${request[0]} ${request[1]}: ${answer.body.subarray(0, 300)}`,
    ).toBeLessThan(300);
    return answer;
  };

async function expectSame(stores: readonly Store[], paths: readonly string[], given: Headers = {}) {
  for (const path of paths)
    for (const method of ['HEAD', 'GET']) {
      const [ours, theirs] = await Promise.all(
        stores.map(async (store) => {
          const { status, headers, body } = await succeeding(store)(
            method,
            path,
            undefined,
            method === 'GET' ? given : {},
          );
          const kept = Object.entries(headers).filter(
            ([name, value]) => keptHeader.test(name) && value !== 'null',
          );
          return { status, md5: hash('md5', body), ...Object.fromEntries(kept) };
        }),
      );
      expect.soft(ours, `${method} ${path}`).toEqual(theirs);
    }
}

const xmlValues = ({ body }: S3ClientResponse, name: string) =>
  [...body.toString().matchAll(new RegExp(`<${name}>([^<]*)`, 'g'))].map((match) => match[1]);

/** Pileus's S3 listings show whole seconds, like Amazon's. */
const inSeconds = (value = '') => value.replace(/\.\d{3}Z$/, '.000Z');

/** Fills a source bucket. Returns clients of both stores, which track the expected contents. */
async function workload(source: Store, bucket: string) {
  const model = new Map<string, string | undefined>();
  const write = async (store: Store, key: string) => {
    const body = randomBytes(model.size % 5 === 0 ? 20_000 : 500).toString('hex');
    await store('PUT', `/${bucket}/${key}`, body);
    model.set(key, body);
  };
  const remove = async (store: Store, key: string) => {
    await store('DELETE', `/${bucket}/${key}`);
    model.set(key, undefined);
  };
  for (let n = 0; n < count; n++) await write(source, `load/${n}`);
  const [s3, swift] = [s3Store(), swiftStore(await cloud.session())];
  const check = async (store: Store, key: string) => {
    const { status, body } = await store('GET', `/${bucket}/${key}`);
    expect(status, key).toBe(model.get(key) ? 200 : 404);
    if (status === 200) expect(body.toString(), key).toBe(model.get(key));
  };
  const checkListing = async () => {
    const listed: unknown[] = [];
    for (let query: string | undefined = ''; query !== undefined;) {
      const page: S3ClientResponse = await s3(
        'GET',
        `/${bucket}?list-type=2&prefix=load%2F&max-keys=17${query}`,
      );
      listed.push(...xmlValues(page, 'Key'));
      const [token] = xmlValues(page, 'NextContinuationToken');
      query = token && `&continuation-token=${uriEncode(token, false)}`;
    }
    expect(listed).toEqual([...model.keys()].filter((key) => model.get(key)).sort());
  };
  return {
    run: async () => {
      await checkListing();
      for (let n = count - 1; n >= 0; n--) {
        const [key, store] = [`load/${n}`, n % 2 === 0 ? s3 : swift];
        expect(
          (await store('PUT', `/${bucket}/${key}`, 'x', { 'if-none-match': '*' })).status,
        ).toBe(412);
        if (n % 7 === 0) await write(succeeding(store), key);
        if (n % 7 === 1) await remove(succeeding(store), key);
        if (n % 7 === 2) await write(source, `${key}-late`);
        if (n % 7 === 3) {
          await succeeding(s3)('PUT', `/${bucket}/${key}-late`, '', {
            'x-amz-copy-source': `/${bucket}/${key}`,
          });
          model.set(`${key}-late`, model.get(key));
        }
        for (const name of n % 7 === 6 ? [] : [key, `${key}-late`]) await check(store, name);
      }
      await checkListing();
      await write(source, 'load/4');
      await remove(source, 'load/5');
    },
    verify: async () => {
      await checkListing();
      for (const key of model.keys()) await check(s3, key);
    },
  };
}

test('imports from MinIO under writes, across an outage and kill -9', async () => {
  const [folder, port] = [daemonFolder(), await freePortBase()];
  const program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: 'reader',
    MINIO_ROOT_PASSWORD: secret,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
  };
  const daemon = await startDaemon(
    port,
    [program, 'server', '--address', `${host}:${port}`, `${folder}/data`],
    { env },
  );
  const endpoint = `http://${host}:${port}`;
  const minio = succeeding(s3Store(endpoint, { access_key: 'reader', secret_key: secret }));
  await until(async () => expect(await minio('PUT', '/plain')).toBeDefined());
  await minio('PUT', '/history', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  const paths = awkward.map((key) => `/plain/${key}`);
  for (const path of paths)
    await minio('PUT', path, path.endsWith('/') ? '' : path, {
      ...content,
      'x-amz-meta-by': 'me',
      'x-amz-tagging': 'a=b%20c',
    });
  const upload = `/plain/parts?uploadId=${xmlValues(await minio('POST', '/plain/parts?uploads'), 'UploadId')}`;
  let parts = '';
  for (const [at, size] of [5 * 2 ** 20, 6 * 2 ** 20, 99].entries()) {
    const { headers } = await minio('PUT', `${upload}&partNumber=${at + 1}`, randomBytes(size));
    parts += `<Part><PartNumber>${at + 1}</PartNumber><ETag>${headers.etag}</ETag></Part>`;
  }
  await minio('POST', upload, `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
  paths.push('/plain/parts', '/plain/parts?partNumber=2');
  for (let n = 0; n < 26; n++) {
    const [path, body] = [`/history/k%20${n < 23 ? 1 : 2}`, randomBytes(3_000)];
    const held = {
      'x-amz-object-lock-legal-hold': 'ON',
      'content-md5': hash('md5', body, 'base64'),
    };
    const { headers } = await minio('PUT', path, body, held);
    if (n % 5 !== 0) continue;
    paths.push(`${path}?versionId=${headers['x-amz-version-id']}`);
    await minio('DELETE', path);
  }
  await minio('PUT', '/mixed');
  for (const key of ['a', 'b', 'c']) await minio('PUT', `/mixed/${key}`, 'unversioned');
  for (const [status, keys] of [
    ['Enabled', 'abc'],
    ['Suspended', 'b'],
  ] as const) {
    await minio(
      'PUT',
      '/mixed?versioning',
      `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
    );
    for (const key of keys) await minio('PUT', `/mixed/${key}`, status);
  }
  await minio('DELETE', '/mixed/c');
  paths.unshift('/mixed/a', '/mixed/a?versionId=null', '/mixed/b');
  const [load, s3] = [await workload(minio, 'plain'), s3Store()];
  const compare = async () => {
    const listings = [
      '/history?versions',
      '/mixed?versions',
      '/history?delimiter=%20',
      '/plain/007?tagging',
      '/plain?prefix=007',
    ];
    for (const path of listings) {
      const [ours, theirs] = [await succeeding(s3)('GET', path), await minio('GET', path)];
      for (const name of ['Key', 'Value', 'Prefix', 'VersionId', 'IsLatest', 'LastModified'])
        expect
          .soft(xmlValues(ours, name), `${name} of ${path}`)
          .toEqual(xmlValues(theirs, name).map(inSeconds));
    }
    expect.soft(xmlValues(await s3('GET', '/plain?prefix=.'), 'Key')).toEqual(['.hidden']);
    await expectSame([s3, minio], paths);
    await expectSame([s3, minio], ['/plain/parts'], { range: 'bytes=5242000-5243000' });
    for (const key of ['a//b', '../history/k%201', 'x'.repeat(300)])
      expect.soft((await s3('GET', `/plain/${key}`)).status, key).toBe(404);
    expect((await s3('DELETE', paths.at(-1) ?? '')).status).toBe(403);
  };

  nameSource({ endpoint, accessKey: 'reader', secretKey: 'wrong' });
  await expect(command('plain', '--from', 'old')).rejects.toThrow('SignatureDoesNotMatch');
  nameSource({ endpoint, accessKey: 'reader', secretKey: secret, timeoutSeconds: 5 });
  await command('plain', '--from', 'old', '--bandwidth', '20KiB', '--follow');
  await command('history', '--from', 'old', '--bandwidth', '4KiB');
  await command('mixed', '--from', 'old');
  await compare();
  await load.run();
  daemon.freeze();
  const swift = swiftStore(await cloud.session());
  const answers = await Promise.all(
    [s3, swift].flatMap((store) => [store('GET', '/plain/parts'), store('GET', '/plain')]),
  );
  expect(answers.map(({ status }) => status)).toEqual([503, 503, 503, 503]);
  daemon.thaw();
  cloud.killNine();
  await cloud.restart(['--only', 'storage']);
  expect(await command('limit', 'plain', '0')).toContain('copying');
  await command('finish', 'plain');
  console.log(await command('status', '--wait'));
  expect(await command('status', 'history')).toContain('; 0 changed or deleted');
  await compare();
  daemon.freeze();
  await load.verify();
  const logs = fs.globSync(`${cloud.data}/**/*.log`).map((path) => fs.readFileSync(path, 'latin1'));
  expect(logs.length).toBeGreaterThan(0);
  expect(logs.some((log) => log.includes(secret))).toBe(false);
});

test('imports from Swift under writes, with large objects, symlinks and versions', async () => {
  const [folder, port] = [daemonFolder(), await freePortBase()];
  await unpackDebianPackage('memcached', folder);
  const memcached = join(folder, 'usr/bin/memcached');
  await startDaemon(port + 4, [memcached, '-l', host, '-p', `${port + 4}`, '-u', 'nobody']);
  const script = join(import.meta.dirname, 'swift-server.py');
  const daemon = await startDaemon(port, ['/usr/bin/python3', script, folder, `${port}`], {
    stdio: 'inherit',
  });
  const authUrl = `http://${host}:${port}/auth/v1.0`;
  const { headers: login } = await fetch(authUrl, {
    headers: { 'x-auth-user': 'test:tester', 'x-auth-key': secret },
  });
  const old = succeeding(
    swiftStore({ url: `${login.get('x-storage-url')}`, token: `${login.get('x-auth-token')}` }),
  );
  for (const name of ['files', 'files_segments', 'other']) await old('PUT', `/${name}`);
  await old('PUT', '/kept', '', { 'x-versions-enabled': 'true' });
  const paths = [...awkward, 'a//b', 'a/../b'].map((key) => `/files/${key}`);
  for (const path of paths)
    await old('PUT', path, path, {
      ...content,
      'x-object-meta-by': 'me',
      'x-delete-after': '86400',
    });
  for (const name of ['files_segments', 'other']) {
    const segments = [1, 2].map((n) => ({ path: `/${name}/s/${n}` }));
    for (const { path } of segments) await old('PUT', path, randomBytes(30_000));
    await old(
      'PUT',
      `/files/slo-${name}?multipart-manifest=put`,
      JSON.stringify(segments),
      content,
    );
    await old('PUT', `/files/dlo-${name}`, '', { 'x-object-manifest': `${name}/s/` });
    await old('PUT', `/files/link-${name}`, '', { 'x-symlink-target': `${name}/s/1` });
  }
  const referring = (name: string) =>
    ['slo', 'dlo', 'link'].map((kind) => `/files/${kind}-${name}`);
  paths.push(...referring('files_segments'), '/files/link-files_segments?symlink=get');
  for (const key of ['a', 'a', 'b']) {
    const { headers } = await old('PUT', `/kept/${key}`, randomBytes(9));
    paths.push(`/kept/${key}?version-id=${headers['x-object-version-id']}`);
  }
  await old('DELETE', '/kept/b');
  const [load, swift] = [await workload(old, 'files'), swiftStore(await cloud.session())];
  const versions = async (store: Store) =>
    JSON.parse(String((await store('GET', '/kept?versions&format=json')).body)).map(
      (entry: Headers) =>
        `${entry.name} ${entry.version_id} ${entry.is_latest} ${entry.last_modified}`,
    );
  const compare = async () => {
    expect.soft(await versions(swift)).toEqual(await versions(old));
    await expectSame([swift, old], paths);
    await expectSame([swift, old], referring('files_segments'), { range: 'bytes=29990-30010' });
    for (const path of referring('other')) {
      const [ours, theirs] = [await swift('GET', path), await old('GET', path)];
      expect.soft(ours.body.equals(theirs.body), path).toBe(true);
      expect.soft(ours.headers.etag).toBe(theirs.headers.etag?.replaceAll('"', ''));
    }
  };

  nameSource({ authUrl, user: 'test:tester', password: secret });
  await command('files', '--from', 'old', '--bandwidth', '20KiB', '--follow');
  await command('kept', '--from', 'old');
  await compare();
  await load.run();
  await command('limit', 'files', '0');
  const finished = await command('finish', 'files', '--wait');
  expect(finished).toContain('old:files_segments\n  completed');
  console.log(finished, await command('finish', 'kept', '--wait'));
  await compare();
  daemon.freeze();
  await load.verify();
});

test('logs in to Keystone, and imports under another name with encryption', async () => {
  const s3 = succeeding(s3Store());
  for (const name of ['first', 'second']) await s3('PUT', `/${name}`);
  const rule =
    '<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>';
  const document = `<ServerSideEncryptionConfiguration><Rule>${rule}</Rule></ServerSideEncryptionConfiguration>`;
  await s3('PUT', '/second?encryption', document, {
    'content-md5': hash('md5', document, 'base64'),
  });
  await s3('PUT', '/first/k', 'text');
  const { username: user, password, project } = cloud.info.admin;
  nameSource({ authUrl: cloud.info.endpoints.identity, user, password, project });
  await command('second', '--from', 'old:first', '--wait');
  const { body, headers } = await s3('GET', '/second/k');
  expect([String(body), headers['x-amz-server-side-encryption']]).toEqual(['text', 'AES256']);
});
