import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { endpointFrom } from './aws-environment.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-aws-'));
afterAll(() => fs.rmSync(folder, { recursive: true }));
const files = {
  AWS_CONFIG_FILE: join(folder, 'config'),
  AWS_SHARED_CREDENTIALS_FILE: join(folder, 'credentials'),
};
fs.writeFileSync(
  files.AWS_CONFIG_FILE,
  '[profile far]\r\nregion = west\r\nendpoint_url = https://far.test\r\ns3 =\r\n  addressing_style = virtual\r\n',
);
fs.appendFileSync(
  files.AWS_CONFIG_FILE,
  '[profile own]\nregion = us-east-1\nservices = site\n[services site]\ns3 =\n  endpoint_url = https://site.test\n[profile slip]\nregion = us-east-1\nservices = sight\n',
);
fs.writeFileSync(
  files.AWS_SHARED_CREDENTIALS_FILE,
  '[far]\naws_access_key_id = filed\naws_secret_access_key = filed-secret\naws_session_token = t\n',
);
const keys = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' };
const usual = { ...files, ...keys, AWS_ENDPOINT_URL: 'https://store.test' };
const plain = { endpoint: 'https://store.test', accessKey: 'key', secretKey: 'secret' };

test.each([
  [{ AWS_REGION: 'garage', AWS_DEFAULT_REGION: 'RegionOne' }, { region: 'garage' }],
  [{ AWS_REGION: '', AWS_DEFAULT_REGION: 'RegionOne' }, { region: 'RegionOne' }],
  [{ AWS_ENDPOINT_URL_S3: 'http://s3.test' }, { endpoint: 'http://s3.test' }],
  [{ AWS_ACCESS_KEY_ID: 'key\r', AWS_SECRET_ACCESS_KEY: 'secret\r\n' }, {}],
  [{ AWS_PROFILE: 'far' }, { region: 'west', addressingStyle: 'virtual' }],
  [
    { AWS_ENDPOINT_URL: '', AWS_PROFILE: 'own' },
    { endpoint: 'https://site.test', region: 'us-east-1' },
  ],
  [
    { AWS_ENDPOINT_URL: '', AWS_REGION: 'eu-north-1' },
    {
      endpoint: 'https://s3.eu-north-1.amazonaws.com',
      region: 'eu-north-1',
      addressingStyle: 'virtual',
    },
  ],
])('reads %j', async (env, expected) => {
  expect(await endpointFrom({ ...usual, ...env })).toEqual({ ...plain, ...expected });
});

test('takes everything from a profile', async () => {
  expect(await endpointFrom({ ...files, AWS_PROFILE: 'far' })).toEqual({
    endpoint: 'https://far.test',
    accessKey: 'filed',
    secretKey: 'filed-secret',
    sessionToken: 't',
    region: 'west',
    addressingStyle: 'virtual',
  });
});

test.each([
  [{ AWS_ENDPOINT_URL: '', AWS_REGION: 'garage' }, 'AWS_ENDPOINT_URL is not set'],
  [{ AWS_ENDPOINT_URL: 'store.test:9000' }, 'AWS_ENDPOINT_URL is not an HTTP URL'],
  [{ AWS_SECRET_ACCESS_KEY: '', AWS_PROFILE: 'far' }, 'AWS_SECRET_ACCESS_KEY is not set'],
  [{ AWS_ACCESS_KEY_ID: ' key' }, 'AWS_ACCESS_KEY_ID contains white space'],
  [{ AWS_PROFILE: 'near' }, 'AWS_PROFILE names the profile near'],
  [{ AWS_ENDPOINT_URL: '', AWS_PROFILE: 'slip' }, 'no section [services sight]'],
  [{ AWS_CA_BUNDLE: join(folder, 'ca.pem') }, 'ca.pem does not exist'],
  [{ AWS_CA_BUNDLE: files.AWS_CONFIG_FILE }, 'holds no certificate'],
])('names the cause in %j', async (env, cause) => {
  await expect(endpointFrom({ ...usual, ...env })).rejects.toThrow(cause);
});

test.each(['https://store.test/s3', 'https://store.test/?a=b', 'https://u:p@store.test'])(
  'refuses %s, of which only the origin would be used',
  async (url) => {
    await expect(endpointFrom({ ...usual, AWS_ENDPOINT_URL: url })).rejects.toMatchObject({
      code: 'bad-backup-place',
      message: expect.stringContaining('Set it to https://store.test,'),
    });
  },
);
