import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import { readFirstStart } from '#server/control-plane/first-start';
import { examineFolder, settingsSections } from '#server/settings';
import { unknownVariables } from '#server/settings-environment';
import { expandDrives } from './drives.ts';
import { type ServerOptions, translateServer } from './translate.ts';

const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-minio-'));
afterAll(() => fs.rmSync(scratch, { recursive: true }));

/** A new folder with these files. A name that ends in a slash is a folder. */
function folderWith(files: Record<string, string> = {}): string {
  const folder = fs.mkdtempSync(join(scratch, 'drive-'));
  for (const [name, text] of Object.entries(files))
    if (name.endsWith('/')) fs.mkdirSync(join(folder, name));
    else fs.writeFileSync(join(folder, name), text);
  return folder;
}

const root = { MINIO_ROOT_USER: 'shop', MINIO_ROOT_PASSWORD: 'long secret' };

/** What the cloud reads from the translation. */
function started(env: NodeJS.ProcessEnv, options: ServerOptions = {}, drive = folderWith()) {
  const { variables, warnings, args } = translateServer([drive], options, env);
  const all = { ...env, ...variables };
  expect(unknownVariables(all, settingsSections)).toEqual([]);
  const settings = examineFolder(dataFolder(drive), all).written;
  return { ...readFirstStart(all), ...settings, variables, warnings, args };
}

test("MinIO's defaults apply without any variable, except for its password", () => {
  expect(started({})).toMatchObject({
    api: { s3Port: 9000, dashboardPort: 9001, tls: false },
    s3: { corsOrigins: '*' },
    variables: {
      PILEUS_HOST: fs.existsSync('/proc/net/if_inet6') ? '::' : '0.0.0.0',
      PILEUS_ONLY: 'storage',
      PILEUS_CLOUD_DEVICES: '1',
    },
    warnings: [expect.stringContaining('random password')],
  });
  expect(started({}).admin).toEqual({});
});

test('minioadmin applies if it is set, or if MinIO served the folder without a root user', () => {
  const admin = { username: 'minioadmin', password: 'minioadmin', secretKey: 'minioadmin' };
  const named = { MINIO_ROOT_USER: 'minioadmin', MINIO_ROOT_PASSWORD: 'minioadmin' };
  expect(started(named)).toMatchObject({ admin });
  expect(started({}, {}, folderWith({ '.minio.sys/': '' }))).toMatchObject({
    admin,
    warnings: [expect.stringContaining('well-known minioadmin')],
  });
});

test("RustFS's folder is refused, unless Pileus already has data in it", () => {
  const rustFs = { '.rustfs.sys/': '', 'photos/': '', 'photos/a/': '' };
  for (const files of [rustFs, { ...rustFs, '.minio.sys/': '' }])
    expect(() => started(root, {}, folderWith(files))).toThrow(withCode('minio-data', 'RustFS'));
  const used = folderWith({ ...rustFs, '.pileus/': '', '.pileus/pileus.json': '{}' });
  expect(started({ ...root, RUSTFS_ACCESS_KEY: 'shop' }, {}, used).warnings).toEqual([
    expect.stringContaining('bucket import'),
    expect.stringContaining('RUSTFS_ACCESS_KEY'),
  ]);
});

test('an existing cloud keeps its credentials and port base if no variable is set', () => {
  const { admin, variables, warnings } = started({}, {}, folderWith({ 'pileus.json': '{}' }));
  expect([admin, variables.PILEUS_PORT_BASE]).toEqual([{}, undefined]);
  expect(warnings).toEqual([expect.stringContaining('stored root user')]);
});

test('a start asks for one device on one drive until the ring exists', () => {
  const devicesWith = (files: Record<string, string>) =>
    started(root, {}, folderWith({ 'pileus.json': '{}', ...files })).variables.PILEUS_CLOUD_DEVICES;
  expect(devicesWith({})).toBe('1');
  expect(devicesWith({ 'ring/': '', 'ring/map.json': '{}' })).toBeUndefined();
});

test('variables become settings, and each of the others is named', () => {
  const env = {
    ...root,
    MINIO_DOMAIN: 's3.example.org,minio',
    MINIO_REGION_NAME: 'eu-west-1',
    MINIO_SERVER_URL: 'https://s3.example.org/',
    MINIO_BROWSER_REDIRECT_URL: 'https://example.org/console',
    MINIO_DEFAULT_BUCKETS: 'uploads,site:download',
    MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY: 'on',
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY: 'http://app/hook?a=1,2',
    MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_PRIMARY: 'a&b',
    MINIO_NOTIFY_WEBHOOK_ENABLE: 'off',
    MINIO_COMPRESSION_ENABLE: 'on',
    MINIO_UNSET: '',
    MINIO_SERVICE_HOST: '10.0.0.1',
    MINIO_PORT: 'tcp://10.0.0.1:9000',
  };
  expect(started(env, { address: ':9010', consoleAddress: ':9090' })).toMatchObject({
    admin: { username: 'shop', password: 'long secret', secretKey: 'long secret' },
    buckets: ['uploads', 'site'],
    api: { s3Port: 9010, dashboardPort: 9090, publicS3Url: 'https://s3.example.org' },
    s3: {
      baseDomains: 's3.example.org,minio',
      region: 'eu-west-1',
      notificationTargets: 'PRIMARY=http://app/hook?a=1%2C2#format=minio&token=a%26b',
    },
    warnings: [
      expect.stringMatching(/^MINIO_BROWSER_REDIRECT_URL is ignored/),
      expect.stringMatching(/^MINIO_COMPRESSION_ENABLE has no equivalent/),
    ],
  });
});

test('an OpenID provider becomes a setting, and --quiet an option', () => {
  const env = {
    ...root,
    MINIO_IDENTITY_OPENID_CONFIG_URL_CI: 'http://keycloak:8080/.well-known/openid-configuration',
    MINIO_IDENTITY_OPENID_CLIENT_ID_CI: 'a,b',
    MINIO_IDENTITY_OPENID_ROLE_POLICY_CI: 'readonly, logs',
    MINIO_IDENTITY_OPENID_DISPLAY_NAME_CI: 'Keycloak',
  };
  const { s3, warnings, args } = started(env, { quiet: true });
  const url = env.MINIO_IDENTITY_OPENID_CONFIG_URL_CI;
  expect(s3.openIdProviders).toBe(`CI=${url}#client=a%2Cb&policies=readonly+logs`);
  expect(warnings).toEqual([expect.stringContaining('DISPLAY_NAME_CI')]);
  expect(args.slice(-2)).toEqual(['--summary', 'none']);
});

test('secrets come from files, and our own variables take precedence', () => {
  const files = folderWith({
    password: '\ufefffrom a file\r\n',
    env: 'export MINIO_ROOT_USER="ops"\n',
  });
  const env = {
    ...root,
    MINIO_ROOT_PASSWORD_FILE: join(files, 'password'),
    MINIO_CONFIG_ENV_FILE: join(files, 'env'),
    MINIO_REGION: 'theirs',
    PILEUS_S3_REGION: 'ours',
  };
  expect(started(env)).toMatchObject({
    admin: { accessKey: 'ops', secretKey: 'from a file' },
    s3: { region: 'ours' },
    warnings: [],
  });
  expect(() => started({ ...root, MINIO_ROOT_PASSWORD_FILE: 'absent' })).toThrow(
    withCode('bad-environment', 'MINIO_ROOT_PASSWORD_FILE: /run/secrets/absent does not exist'),
  );
});

test.each([
  [{ MINIO_ROOT_USER: 'shop' }, 'Set both'],
  [{ ...root, MINIO_ROOT_USER: 'a b' }, 'MINIO_ROOT_USER must'],
  [{ MINIO_DEFAULT_BUCKETS: 'A' }, 'MINIO_DEFAULT_BUCKETS: "A"'],
  [{ MINIO_BROWSER: 'maybe' }, 'MINIO_BROWSER must be on or off'],
  [{ MINIO_ADDRESS: '9000' }, '9000 is not an address'],
  [{ MINIO_NOTIFY_WEBHOOK_ENABLE: 'on' }, 'MINIO_NOTIFY_WEBHOOK_ENDPOINT must'],
])('%j is refused', (env, message) => {
  expect(() => started(env)).toThrow(withCode('bad-environment', message));
});

test('a dashboard that was to be less exposed than S3 is off', () => {
  expect(started(root, { consoleAddress: '127.0.0.1:9001' }).api.dashboard).toBe(false);
  expect(started({ ...root, MINIO_BROWSER: 'off' }).api.dashboard).toBe(false);
});

test("a drive's folders become buckets, and one with MinIO's data is refused", () => {
  const drive = folderWith({ 'log/': '', 'lost+found/': '', 'seeded/': '', 'seeded/a': 'x' });
  expect(started(root, {}, drive)).toMatchObject({
    args: ['up', '--foreground', '--data', join(drive, '.pileus')],
    buckets: ['log', 'seeded'],
    warnings: [expect.stringContaining('seeded are not served')],
  });
});

test('the options that bring back a lost first disk reach the start', () => {
  expect(started({}, { masterKey: '/key' })).toMatchObject({
    args: expect.arrayContaining(['--master-key', '/key']),
    warnings: [expect.stringContaining('the stored root user and password stay')],
  });
  expect(started(root, { withoutMasterKey: true }).args).toContain('--without-master-key');
});

test("a drive with MinIO's data is the source of a migration, which creates its buckets", () => {
  const drive = folderWith({ '.minio.sys/': '', 'photos/': '', 'photos/a/': '' });
  expect(started(root, {}, drive)).toMatchObject({
    variables: { PILEUS_MIGRATE_FROM: drive },
    buckets: [],
    warnings: [],
  });
});

test.each([
  ['MINIO_ROOT_PASSWORD=k#9 fQ=2', 'k#9 fQ=2'],
  ['  export MINIO_ROOT_PASSWORD="a \'b\' #c"  \r', "a 'b' #c"],
  ['MINIO_ROOT_PASSWORD="back\\nslash"', 'back\\nslash'],
])('the line %s of the file of variables is read as MinIO reads it', (line, password) => {
  const file = join(
    folderWith({ env: `\ufeff# A comment\n\nMINIO_ROOT_USER=shop\n${line}` }),
    'env',
  );
  expect(started({ MINIO_CONFIG_ENV_FILE: file }).admin).toMatchObject({ password });
});

test('what looks like a comment after a value is named in a warning', () => {
  const file = join(folderWith({ env: 'MINIO_ROOT_PASSWORD=secret # of the shop' }), 'env');
  expect(started({ ...root, MINIO_CONFIG_ENV_FILE: file })).toMatchObject({
    admin: { password: 'secret # of the shop' },
    warnings: [expect.stringContaining('line 1')],
  });
});

test("the defaults of MinIO's image name files that need not exist", () => {
  const image = {
    ...{ MINIO_ACCESS_KEY_FILE: 'access_key', MINIO_ROOT_USER_FILE: 'access_key' },
    ...{ MINIO_SECRET_KEY_FILE: 'secret_key', MINIO_ROOT_PASSWORD_FILE: 'secret_key' },
    ...{ MINIO_CONFIG_ENV_FILE: 'config.env', MINIO_KMS_SECRET_KEY_FILE: 'kms_master_key' },
  };
  expect(started({ ...image, ...root })).toMatchObject({
    admin: { username: 'shop' },
    warnings: [],
  });
});

test('several drives become devices', () => {
  expect(expandDrives('/d{1...2}/x{09...10}')).toEqual([
    '/d1/x09',
    '/d1/x10',
    '/d2/x09',
    '/d2/x10',
  ]);
  expect(() => expandDrives('/d{1...999999999999}')).toThrow(
    withCode('bad-arguments', '1 to 64 drives'),
  );
  const { devices, variables } = translateServer([join(scratch, 'd{1...4}')], {}, root);
  expect([devices.length, variables.PILEUS_REPLICAS]).toEqual([4, undefined]);
  expect(() => translateServer(['http://minio{1...4}/data'], {}, root)).toThrow(
    withCode('bad-arguments', 'pileus join'),
  );
});
