/** The Helm chart on a real Kubernetes. The tests run in order. It needs `micromamba`. */
// @covers tools/helm/pileus tools/container
// @alone
// @needs root mmdebstrap umoci runc containerd containernetworking-plugins dnsmasq-base nftables jq gcc libc6-dev curl procps

import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import { kubernetesNode, timeoutMs } from './kubernetes-node.ts';
import { chart } from './release.ts';

vi.setConfig({ testTimeout: timeoutMs });
const node = kubernetesNode();
const { folder, onNode, must } = node;
const service = 'shop-pileus.default.svc.cluster.local';
let password = '';

const waiting = ['--wait', '--timeout', '10m'];
const values = [
  '--set',
  'buckets={uploads},antiAffinity=preferred,configSecret=files',
  '--set',
  'resources.requests.cpu=10m',
];
const install = () => must('helm', 'install', 'shop', chart, ...values, ...waiting);
const upgrade = (value: string) =>
  onNode('helm', 'upgrade', 'shop', chart, '--reuse-values', '--set', value, ...waiting);

/** With the retries that clients have. */
const s3 = (path: string, ...options: string[]) =>
  must(
    ...['curl', '-fsS', '--retry', '5', '--retry-all-errors', '--max-time', '20', ...options],
    ...['--aws-sigv4', 'aws:amz:us-east-1:s3', '-u', `admin:${password}`],
    ...['-H', 'x-amz-content-sha256: UNSIGNED-PAYLOAD', `http://${service}:9000${path}`],
  );

async function expectServing(): Promise<void> {
  await s3('/uploads/later', '-X', 'PUT', '-d', 'later');
  expect(await s3('/uploads/first')).toBe('first');
}

beforeAll(() => node.start(), 2 * timeoutMs);
afterAll(() => node.remove(), timeoutMs);

test('one member serves, and its catalog names the Service', async () => {
  await must('kubectl', 'create', 'secret', 'generic', 'files');
  await install();
  password = atob(
    await must('kubectl', 'get', 'secret', 'shop-pileus', '-o', 'jsonpath={.data.rootPassword}'),
  );
  await s3('/uploads/first', '-X', 'PUT', '-d', 'first');
  const user = { name: 'admin', domain: { id: 'default' }, password };
  const scope = { project: { name: 'admin', domain: { id: 'default' } } };
  const body = JSON.stringify({
    auth: { identity: { methods: ['password'], password: { user } }, scope },
  });
  const token = await must('curl', '-fsS', '--json', body, `http://${service}:8082/v3/auth/tokens`);
  expect(new Set(token.match(/http:\/\/[^/]+/g))).toEqual(new Set([`http://${service}:8082`]));
  expect(await must('kubectl', 'logs', 'shop-pileus-0')).not.toMatch(
    /127\.0\.0\.1|pileus down|error/,
  );
});

test('a reinstall keeps the key, and reads import sources from a Secret', async () => {
  await must('helm', 'uninstall', 'shop', '--wait', '--cascade', 'foreground');
  const source = `own: {endpoint: 'http://127.0.0.1:9000', accessKey: admin, secretKey: '${password}'}`;
  const patch = JSON.stringify({ stringData: { 'import-sources.yaml': source } });
  await must('kubectl', 'patch', 'secret', 'files', '--patch', patch);
  await install();
  await expectServing();
  const importing = ['pileus', 'bucket', 'import', 'copy', '--from', 'own:uploads', '--wait'];
  await must('kubectl', 'exec', 'shop-pileus-0', '--', ...importing);
  expect(await s3('/copy/first')).toBe('first');
});

test('it grows to three members by itself, and is not rolled back to one', async () => {
  expect(await upgrade('members=3')).toMatchObject({ code: 0 });
  await must('kubectl', 'rollout', 'status', 'statefulset/shop-pileus');
  await expectServing();
  expect((await onNode('helm', 'rollback', 'shop', '1')).code).not.toBe(0);
  expect(await must('kubectl', 'logs', 'job/shop-pileus-quorum-check')).toContain('Keep members=3');
  const history: { revision: number; status: string }[] = JSON.parse(
    await must('helm', 'history', 'shop', '-o', 'json'),
  );
  const deployed = history.find((one) => one.status === 'deployed');
  await must('helm', 'rollback', 'shop', String(deployed?.revision), ...waiting);
  const status = await until(() =>
    must('kubectl', 'exec', 'shop-pileus-1', '--', 'pileus', 'status'),
  );
  expect(status).not.toContain('address set');
  await expectServing();
});

test('an upgrade is refused while a member is down', async () => {
  // Without its volume, pod 0 stays pending.
  const volume = await must(
    'kubectl',
    'get',
    'pvc',
    'data-shop-pileus-0',
    '-o',
    'jsonpath={.metadata.uid}',
  );
  const path = join(folder, 'volumes', volume);
  await must('sh', '-c', `mv ${path} ${path}.away && touch ${path}`);
  await must('kubectl', 'delete', 'pod', 'shop-pileus-0');
  expect(await upgrade('members=3,buckets={uploads,more}')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('pre-upgrade hooks failed'),
  });
  expect(await must('kubectl', 'logs', 'job/shop-pileus-quorum-check')).toContain(
    'shop-pileus-0 is not ready',
  );
  await expectServing();
});
