/** ACME with a current Pebble, which has renewal information, and with a whole cloud. */
// @covers membership/tls
// @needs images curl python3-swiftclient

import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { systemClock, systemRandom } from '#common';
import { connectWith, request } from '#common/testing/http';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { writePair } from '#membership/tls/certificates';
import { createCa, issueCertificate } from '#wire';
import { pileus, root, runOk, TestCloud } from '../../support/cloud.ts';
import { type Pebble, startPebble } from '../../support/pebble.ts';
import { installPrograms } from '../../support/programs.ts';

const version = 'v2.10.3';
let ca: Pebble;
beforeAll(async () => {
  const GOBIN = join(root, `.cache/pebble-${version}`);
  if (!fs.existsSync(join(GOBIN, 'pebble'))) {
    const go = join(await installPrograms({ conda: ['go'] }), 'bin/go');
    await runOk(go, ['install', `github.com/letsencrypt/pebble/v2/cmd/pebble@${version}`], {
      env: { GOBIN, CGO_ENABLED: '0' },
      timeoutMs: 800_000,
    });
  }
  ca = await startPebble(join(GOBIN, 'pebble'));
});
afterAll(() => ca.close());

async function manage(path: string, body?: object): Promise<string> {
  const dispatcher = connectWith({ ca: fs.readFileSync(ca.settings.acmeTrustFile) });
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await request(`https://127.0.0.1:${ca.port + 1}${path}`, {
    dispatcher,
    headers: { 'user-agent': 'test' },
    ...post,
  });
  const text = await response.body.text();
  expect(response.statusCode, text).toBe(200);
  return text;
}

test('the CA can ask for an early renewal, and accepts the order as a replacement', async () => {
  const first = await ca.client('early').find();
  expect(await ca.client('early').find()).toEqual(first);
  const suggestedWindow = { start: new Date(0), end: new Date(1000) };
  await manage('/set-renewal-info/', {
    Certificate: new X509Certificate(first.certificate).toString(),
    ARIResponse: JSON.stringify({ suggestedWindow }),
  });
  expect(await ca.client('early').find()).not.toEqual(first);
  expect(ca.orders.map(({ replaces }) => replaces)).toEqual([undefined, expect.any(String)]);
});

test('a missing or expired certificate is reported and stops nothing, and is replaced when the CA returns', async () => {
  const { acmeTrustFile, ...acme } = ca.settings;
  const settings = {
    api: { ...acme, tls: true, publicHost: 'localhost' },
    cloud: { processes: 'two' },
  };
  const cloud = await TestCloud.start('acme', stringify(settings), ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  const folder = dataFolder(cloud.data);
  const status = async () =>
    JSON.parse((await pileus(['status', '--json', '--data', cloud.data])).stdout);
  const retryNow = () => fs.rmSync(folder.path('secrets', 'acme-attempt.json'));
  // OpenSSL's variable stands for the machine's CA store.
  const up = () => pileus(['up', '--data', cloud.data], { env: { SSL_CERT_FILE: acmeTrustFile } });
  expect((await up()).stderr).toMatch(/no trusted TLS certificate yet\. .*unable to verify/);

  await cloud.down();
  retryNow();
  const clock = { ...systemClock, nowUs: () => systemClock.nowUs() - 100 * 86_400e6 };
  const past = { clock, random: systemRandom };
  const authority = await createCa({ cluster: 'past', ...past });
  const expired = await issueCertificate({
    authority,
    name: 'x',
    hosts: ['localhost'],
    validDays: 90,
    ...past,
  });
  writePair(folder, 'acme', expired);
  ca.faults['/'] = () => undefined;
  expect(await up()).toMatchObject({ code: 0, stderr: expect.stringContaining('expired on') });
  await cloud.restart();
  const volume = await cloud.pileus([
    'volume',
    'create',
    '--name',
    'disk',
    '--size',
    '1GiB',
    '--export',
  ]);
  await runOk('qemu-io', [
    '-f',
    'raw',
    '-c',
    'write -P 7 0 4k',
    '-c',
    'read -P 7 0 4k',
    /nbd\+unix:\/\/\S+/.exec(volume)?.[0] ?? '',
  ]);
  await runOk('swift', ['--insecure', 'upload', 'box', 'package.json'], { env: cloud.swiftEnv() });
  const slowly = { timeoutMs: 300_000 };
  await until(
    async () =>
      expect(await status()).toMatchObject({
        degraded: true,
        problems: expect.arrayContaining([
          expect.stringMatching(/expired on .*no response within 30 s.*Next attempt/),
        ]),
      }),
    slowly,
  );

  ca.faults = {};
  retryNow();
  await until(async () => expect(await status()).toMatchObject({ healthy: true }), slowly);
  const trusted = join(cloud.data, '../root.pem');
  fs.writeFileSync(trusted, await manage('/roots/0'));
  const { identity, dashboard } = cloud.info.endpoints;
  const fetchBoth = () =>
    runOk('curl', ['-sSf', '--fail-early', '--cacert', trusted, identity, `${dashboard}sign-on`]);
  await fetchBoth();

  // This renewal happens while the control plane starts.
  await cloud.down();
  writePair(folder, 'acme', expired);
  await up();
  await cloud.restart();
  await until(async () => expect(await status()).toMatchObject({ healthy: true }), slowly);
  await fetchBoth();
});
