/** The tutorial and the recipes that need no guest, run as they are printed. */
// @needs root mounts awscli curl jq libnbd-bin openssl rclone restic
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launcher, root, run, TestCloud } from '../support/cloud.ts';
import { scriptOf } from './guides/guide-script.ts';
import { serverPages } from './guides/server-pages.ts';

let cloud: TestCloud;
let cwd: string;
const disks = ['a', 'b', 'c'];

beforeAll(async () => {
  cloud = await TestCloud.start('recipes', 'cloud: { partPower: 6 }', ['--only', 'storage']);
  cwd = dirname(cloud.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
});
afterAll(async () => {
  await run(launcher, ['down', '--data', cloud.data]);
  if (fs.existsSync(join(cwd, 'trial')))
    await run(launcher, ['testbed', 'down', join(cwd, 'trial')]);
  for (const disk of disks) await run('umount', [join(cwd, 'disks', disk)]);
  await cloud.remove();
});

interface Page {
  readonly before?: string;
  readonly after?: string;
  /** It gets a mount namespace, so that those of other tests do not keep its mounts in use. */
  readonly mounts?: boolean;
  readonly prints: readonly (string | RegExp)[];
}

const asPrinted = `./pileus user create printed --bucket shop | sed -n '/^# AWS/,$p' | grep -v '^mc ' > client.sh
  echo copied > c.txt && . ./client.sh && rclone copy c.txt printed:shop/sub && rclone cat printed:shop/sub/c.txt`;
const siteByName = `curl -fsS --noproxy '*' --cacert data/ca.pem "https://blog.web.localhost:\${AWS_ENDPOINT_URL##*:}/"`;

const pages: Readonly<Record<string, Page>> = {
  'tutorial/first-start': { prints: ['Buy milk', 'rclone config create', /todo.txt\n$/] },
  'tutorial/undo-mistakes': { prints: ['Buy milk', /Important\n$/] },
  'tutorial/three-machines': { prints: ['Buy milk', /^m3 /m] },
  'recipes/bucket-key': { after: asPrinted, prints: ['shop-app (read-only)', /^copied$/m] },
  'recipes/second-factor': { prints: ['otpauth://totp/Pileus:ada', 'ada has no second factor'] },
  'recipes/leaked-key': {
    before: `./pileus user enable shop-app
      ./pileus user key create shop-app --json > key.json; KEY=$(jq -r .access_key key.json)
      leaked() { AWS_ACCESS_KEY_ID=$KEY AWS_SECRET_ACCESS_KEY=$(jq -r .secret_key key.json) \\
        aws --endpoint-url $AWS_ENDPOINT_URL s3 "$@"; }
      leaked cp s3://shop/sub/c.txt - && leaked rm s3://shop/sub/c.txt`,
    after: 'leaked ls s3://shop 2>&1 || true',
    prints: [/GetObject +shop.sub.c.txt/, /DeleteObject +shop.sub.c.txt/, 'InvalidAccessKeyId'],
  },
  'recipes/slow-store': {
    before: `./pileus user create batch --project batch
      (until grep -qs '100 Continue' upload.log; do sleep 0.1; done; sleep 1.1; echo a) |
        curl -fsv --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --expect100-timeout 300 -T - \\
          -u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \\
          $AWS_ENDPOINT_URL/shop/slow 2> upload.log`,
    prints: [
      /^Last 10 seconds|^No request has/m,
      /PutObject +shop.slow/,
      /requests_per_second .* 200/,
    ],
  },
  'recipes/share-file': { prints: [/(The annual report.*){2}/s] },
  'recipes/website': {
    after: 'curl -sL -o /dev/null -w "status %{http_code}" $AWS_ENDPOINT_URL/~blog/missing',
    prints: ['<h1>Welcome</h1>', 'http://blog.web.localhost:', 'status 404'],
  },
  'recipes/cors': { prints: [/access-control-allow-origin: https:..app.example.org/i] },
  'recipes/quota': { prints: ['10 GiB', '100 GiB'] },
  'recipes/undelete': { prints: ['1 undeleted', 'The contract'] },
  'recipes/restore-bucket': { prints: ['1 reverted, 1 deleted', 'Good data'] },
  'recipes/space': { prints: [/^videos\/ +3 MiB/m] },
  'recipes/expiry': { prints: ['objects after 90 days'] },
  'recipes/locked-backups': { prints: ['compliance mode', 'no errors were found'] },
  'recipes/encryption': { prints: ['AES256', 'vault'] },
  'recipes/erasure-coding': { prints: ['policy ec-'] },
  'recipes/volume-rollback': { prints: ['before-upgrade', /(To undo this.*){2}/s] },
  'recipes/volume-schedule': {
    prints: ['hourly=24,daily=7', /^auto-\S+ .* scheduled /m, 'nbd://'],
  },
  'recipes/mount-volume': {
    mounts: true,
    before: 'mkdir -p mnt',
    prints: ['formatted as ext4', 'Dear diary'],
  },
  'recipes/restore-file': {
    mounts: true,
    before: 'mkdir -p mnt',
    prints: ['read-only', 'The first draft'],
  },
  'recipes/vitest': {
    // Links to this checkout take the place of `npm install`.
    before: `mkdir -p app/node_modules/.bin; cd app; echo '{"type": "module"}' >package.json
      ln -s ${root}/node_modules/{vitest,@aws-sdk} node_modules
      ln -s ${root} node_modules/pileus; ln -s ${root}/node_modules/.bin/vitest node_modules/.bin
      export npm_config_offline=true npm_config_update_notifier=false`,
    prints: [/Tests.*1 passed/],
  },
  // It has no commands. `dashboard/secrets.ts` follows its steps in a browser.
  'recipes/bill': { prints: [] },
  'recipes/add-disks': {
    before: `for d in ${disks.join(' ')}; do mkdir -p disks/$d; truncate -s 4G $d.img
      mkfs.ext4 -q $d.img; mount -o loop $d.img disks/$d; done`,
    prints: [/disks\/c/],
  },
  'recipes/lost-system-disk': {
    before: 'mkdir -p mnt/usb && ./pileus user create survivor --project admin',
    after: './pileus user list',
    prints: [/^healthy/m, /^survivor /m],
  },
  'recipes/backup': {
    before: 'mkdir -p mnt/usb',
    after: './pileus user list',
    prints: ['shop-app'],
  },
  'recipes/tls': {
    after: `${siteByName} && curl -fsSL --noproxy '*' --cacert data/ca.pem $AWS_ENDPOINT_URL/~blog/`,
    prints: [/^S3 +https:/m, /(<h1>Welcome<.*){2}/s],
  },
};

test('every page is run', () => {
  const all = ['tutorial', 'recipes'].flatMap((part) =>
    fs.readdirSync(join(root, 'docs', part)).map((name) => `${part}/${name.replace('.md', '')}`),
  );
  // test/external/lost-cluster.test.ts runs the first, and helm/csi.test.ts the second.
  const elsewhere = ['recipes/lost-site', 'recipes/kubernetes-volume', ...Object.keys(serverPages)];
  // test/external/brokers/delivery.test.ts runs this one.
  elsewhere.push('recipes/events');
  // test/external/keys.test.ts runs these.
  elsewhere.push('recipes/replace-keys', 'recipes/vault');
  // The drills in test/regions/ run this one.
  elsewhere.push('tutorial/two-regions');
  expect([...Object.keys(pages), ...elsewhere].sort()).toEqual(all.sort());
});

test.each(Object.entries(pages))(
  '%s',
  async (page, { before = '', after = '', mounts = false, prints }) => {
    // The test's own disks take the place of the machine's.
    const own = scriptOf(`${page}.md`).replaceAll(/ \/(disks|mnt)\//g, ` ${cwd}/$1/`);
    const script = ['unset AWS_CA_BUNDLE', '. data/openrc', before, own, after].join('\n');
    const env = { HOME: cwd, XDG_CONFIG_HOME: cwd, AWS_EC2_METADATA_DISABLED: 'true' };
    const ran = await run('unshare', [...(mounts ? ['--mount'] : []), 'bash', '-exc', script], {
      cwd,
      env,
      timeoutMs: 240_000,
    });
    expect(ran.code, ran.stderr.slice(-1_500)).toBe(0);
    for (const text of prints) expect(ran.stdout).toMatch(text);
  },
  240_000,
);
