/**
 * The configurations of docs/operator/reverse-proxy.md as printed, with real clients. A firewall
 * rule counts and rejects every connection that goes neither to port 443 nor from the proxy.
 */
// @covers common/http docs/operator
// @needs root namespaces nftables images nginx haproxy awscli chromium curl python3-swiftclient python3-openstackclient

import * as fs from 'node:fs';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { systemClock, systemRandom } from '#common';
import { until } from '#common/testing/until';
import { createCa, issueCertificate } from '#wire';
import { launcher, root } from '../../support/cloud.ts';
import {
  type IsolatedMachine,
  machineAddress,
  startIsolatedMachine,
} from '../../support/isolated-machine.ts';
import { installOpenTofu } from '../../support/programs.ts';

const names = ['cloud.example.org', 's3.example.org', 'dashboard.example.org'];
const [api, s3, dashboard] = names.map((name) => `https://${name}`);

function blocks(language: string, page = 'reverse-proxy'): string[] {
  const guide = fs.readFileSync(join(root, `docs/operator/${page}.md`), 'utf8');
  return guide
    .split(`\`\`\`${language}\n`)
    .slice(1)
    .map((rest) => rest.slice(0, rest.indexOf('```')));
}

const firewall = (user: string) => `table inet test {
  counter bypassed {}
  chain output {
    type filter hook output priority 0
    tcp flags & (syn | ack) == syn tcp dport != 443 meta skuid != ${user} counter name bypassed reject with tcp reset
  }
}\n`;

const terraform = `terraform {
  required_providers { openstack = { source = "terraform-provider-openstack/openstack" } }
  backend "s3" {
    bucket                      = "state"
    key                         = "test"
    use_path_style              = true
    use_lockfile                = true
    skip_region_validation      = true
    skip_credentials_validation = true
    skip_requesting_account_id  = true
    skip_metadata_api_check     = true
    endpoints                   = { s3 = "${s3}" }
  }
}
resource "openstack_blockstorage_volume_v3" "data" { size = 1 }
resource "openstack_objectstorage_container_v1" "box" { name = "by-terraform" }
`;

describe.each([
  { proxy: 'nginx', user: 'www-data', settingBlocks: 1, processes: 'two', start: 'nginx' },
  {
    proxy: 'haproxy',
    user: 'haproxy',
    settingBlocks: 2,
    processes: 'one',
    start: 'haproxy -D -f haproxy',
  },
])('behind $proxy, cloud.processes: $processes', ({ user, settingBlocks, processes, start }) => {
  let machine: IsolatedMachine;
  let token: string;
  const sh = (script: string) =>
    machine.sh(`. data/openrc; export CURL_CA_BUNDLE=$OS_CACERT\n${script}`);
  const curl = (args: string) => sh(`curl -sS -H 'X-Auth-Token: ${token}' ${args}`);
  const aws = '/usr/bin/aws --endpoint-url $AWS_ENDPOINT_URL';
  const takeBypassed = async () =>
    Number(/packets (\d+)/.exec(await machine.sh('nft reset counter inet test bypassed'))?.[1]);

  beforeAll(async () => {
    machine = await startIsolatedMachine(`${machineAddress} ${names.join(' ')}`);
    const parts = { clock: systemClock, random: systemRandom };
    const ca = await createCa({ cluster: 'public', ...parts });
    const pair = await issueCertificate({ authority: ca, name: 'proxy', hosts: names, ...parts });
    machine.file('private/pileus.pem', `${pair.certificate}\n`);
    machine.file('private/pileus.pem.key', pair.key);
    const printed = blocks('yaml')
      .slice(0, settingBlocks)
      .map((text) => parse(text).api);
    const settings = {
      api: Object.assign({ publicCaFile: machine.file('ca.pem', ca.certificate) }, ...printed),
      cloud: { processes, workers: 2 },
      identity: { passwordCostLog2: 10 },
      image: { guest: false },
      compute: { hypervisor: 'fake' },
      network: { backend: 'none' },
    };
    machine.file('data/settings.yaml', stringify(settings));
    machine.file('conf.d/pileus.conf', blocks('nginx').join(''));
    machine.file('haproxy', blocks('haproxy').join(''));
    const output =
      await machine.sh(`mount --bind private /etc/ssl/private; mount --bind conf.d /etc/nginx/conf.d
      for folder in /run /var/log/nginx /var/lib/nginx /etc/nginx/sites-enabled; do mount -t tmpfs none $folder; done
      nft -f ${machine.file('firewall', firewall(user))}
      ${launcher} up --data data 2>&1
      ${start} >proxy.log 2>&1 || { cat proxy.log; false; }
      head -c 20M /dev/urandom >large; head -c 64K large >small`);
    expect(output).not.toMatch(/warning|:808[0-3]/);
    token = await sh('openstack token issue -f value -c id');
  });
  afterEach(async () => expect(await takeBypassed()).toBe(0));
  afterAll(async () => {
    await machine.sh(`${launcher} down --data data`).finally(machine.close);
  });

  test('the firewall notices a request that bypasses the proxy', async () => {
    await expect(curl('http://127.0.0.1:8082/v3')).rejects.toThrow('exited 7');
    expect(await takeBypassed()).toBeGreaterThan(0);
  });

  test('the catalog, version documents and links name the proxy', async () => {
    const paths = [
      '',
      'v3/auth/catalog',
      'v3/projects?limit=1',
      'compute',
      'compute/v2.1/flavors?limit=1',
      'image',
      'volume',
      'network',
      'orchestration',
      'key-manager',
      'metric',
    ];
    for (const path of paths) {
      const urls = (await curl(`'${api}/${path}'`)).match(/https?:\/\/(?!docs\.openstack)[^/"]+/g);
      expect([...new Set(urls)], path).toEqual([api]);
    }
  });

  test('openstack starts a server and opens its console; the audit log has the client', async () => {
    const url = await sh(`openstack image create --file small blank >&2
      openstack --os-compute-api-version 2.37 server create --image blank --flavor m1.tiny --nic none --wait web >&2
      openstack console url show --serial -f value -c url web`);
    expect(url).toMatch(/^wss:\/\/cloud\.example\.org\//);
    const open =
      'new WebSocket(process.argv[1]).onopen = () => { console.log("open"); process.exit(); }';
    expect(await sh(`NODE_EXTRA_CA_CERTS=ca.pem ${process.execPath} -e '${open}' '${url}'`)).toBe(
      'open',
    );
    const audit = await sh(`${launcher} audit --action 'POST /v3/auth/tokens' --json`);
    expect([...new Set(audit.match(/\d+(\.\d+){3}/g))]).toEqual([machineAddress]);
  });

  test('swift works by Keystone and by the v1 login', async () => {
    const v1 = `env -i /usr/bin/swift --os-cacert ca.pem -A ${api}/object-store/auth/v1.0 -U admin:admin --key="$OS_PASSWORD"`;
    await sh('swift upload box large');
    expect(await sh(`${v1} download box large -o - | cmp - large; ${v1} list box`)).toBe('large');
  });

  test("aws works, and policies see the client's address and TLS", async () => {
    const key = 'a//b/../c +d';
    await sh(
      `${aws} s3 mb s3://bucket; ${aws} s3 cp large 's3://bucket/${key}' --metadata a_b.c=1`,
    );
    const presigned = await sh(`${aws} s3 presign 's3://bucket/${key}'`);
    expect(await sh(`curl -sf --path-as-is -D - -o copy '${presigned}'; cmp copy large`)).toContain(
      'x-amz-meta-a_b.c: 1',
    );
    const Condition = {
      Bool: { 'aws:SecureTransport': 'true' },
      IpAddress: { 'aws:SourceIp': machineAddress },
    };
    const allow = {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:ListBucket',
      Resource: 'arn:aws:s3:::bucket',
      Condition,
    };
    await sh(
      `${aws} s3api put-bucket-policy --bucket bucket --policy '${JSON.stringify({ Version: '2012-10-17', Statement: [allow] })}'`,
    );
    // Many times, to reach both workers.
    const statuses = (more: string) =>
      sh(
        `for n in {1..12}; do for at in ${s3} ${api}/s3; do curl -s -o /dev/null -w '%{http_code}\\n' ${more} $at/bucket; done; done | sort -u`,
      );
    expect(await statuses('')).toBe('200');
    expect(
      await statuses(
        `--interface 127.0.0.9 -H 'X-Forwarded-For: ${machineAddress}' -H 'Forwarded: for=${machineAddress}'`,
      ),
    ).toBe('403');
  });

  test('OpenTofu creates and destroys resources, with its state in S3', async () => {
    machine.file('main.tf', terraform);
    const { program, env } = await installOpenTofu('openstack', machine.folder);
    const output =
      await sh(`${aws} s3 mb s3://state; export TF_CLI_CONFIG_FILE=${env.TF_CLI_CONFIG_FILE}
      for command in init 'apply -auto-approve' 'destroy -auto-approve'; do ${program} $command -no-color; done`);
    expect(output).toMatch(/2 added.*2 destroyed/s);
  });

  test('the dashboard has a secure cookie and live updates', async () => {
    const executablePath = machine.file(
      'browser',
      `#!/bin/sh\nexec ${machine.prefix} /usr/bin/chromium "$@"\n`,
      0o700,
    );
    const browser = await chromium.launch({
      executablePath,
      args: ['--no-sandbox', '--disable-gpu', '--no-proxy-server'],
    });
    onTestFinished(() => browser.close());
    const page = await browser.newPage({ ignoreHTTPSErrors: true, reducedMotion: 'reduce' });
    page.setDefaultTimeout(300_000);
    const frames: string[] = [];
    page.on('websocket', (socket) =>
      socket.on('framereceived', ({ payload }) => frames.push(String(payload))),
    );
    await page.goto(`${dashboard}/`);
    await page.getByLabel(/^User ?name/).fill('admin');
    await page.getByLabel('Password').fill(await sh('printenv OS_PASSWORD'));
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: 'Home' }).waitFor();
    expect(await page.context().cookies()).toMatchObject([
      { name: expect.stringMatching(/^__Host-/), secure: true },
    ]);
    // The other guide's commands cause changes that the page must receive.
    await sh(blocks('sh', 'single-sign-on').join(''));
    await until(() => expect(frames.join()).toContain('OS-FEDERATION'));
    machine.file('data/single-sign-on.yaml', blocks('yaml', 'single-sign-on').join(''));
    expect(JSON.parse(await curl(`${dashboard}/sign-on`))).toEqual([
      { name: 'acme', title: 'Acme' },
    ]);
  });
});

test("a name on loopback gets a warning, and the TLS guide's remedy works", async () => {
  const machine = await startIsolatedMachine('127.0.1.1 cloud.example.org');
  onTestFinished(machine.close);
  const up = (host: string) =>
    machine.sh(`${launcher} up --data data --only storage --host ${host} 2>&1`);
  expect(await up('cloud.example.org')).toMatch(/^warning: .* loopback address 127\.0\.1\.1/m);
  await machine.sh(`${launcher} down --data data`);
  machine.file('data/settings.yaml', blocks('yaml', 'tls')[0] ?? '');
  expect(await up('0.0.0.0')).not.toContain('warning');
  const version = await machine.sh(
    `. data/openrc; curl -sSf --cacert $OS_CACERT --connect-to ::${machineAddress}: $OS_AUTH_URL`,
  );
  expect(version).toContain('https://cloud.example.org:8082/v3');
  await machine.sh(`${launcher} down --data data`);
});
