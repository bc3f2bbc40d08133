/** The Helm chart is valid, and its pods form a cluster. The tests run in order. */
// @covers tools/helm tools/container
// @needs root namespaces procps python3-venv

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { installPythonPackages } from '#common/testing/program-cache';
import { until } from '#common/testing/until';
import { version } from '#membership/version';
import {
  claimNetwork,
  removeNamespaces,
  type SimulatedNetwork,
} from '../../../cli/testbed/namespaces.ts';
import { runOk, scratchFolder } from '../../support/cloud.ts';
import { keepLogs } from '../../support/kept-logs.ts';
import { S3Client } from '../../support/s3-client.ts';
import { chart, csiChart, helm, type Pod, Release } from './release.ts';

const scratch = scratchFolder('helm');
const light = {
  buckets: ['uploads'],
  settings: { cloud: { partPower: 6, workers: 1 }, 'identity.passwordCostLog2': 10 },
};
let network: SimulatedNetwork;

beforeAll(() => {
  network = claimNetwork(randomBytes(2).toString('hex'));
});
beforeEach(({ onTestFailed }) => {
  onTestFailed(() => console.error(`The logs are in ${keepLogs(scratch)}`));
});
afterAll(() => {
  removeNamespaces(network, []);
  fs.rmSync(scratch, { recursive: true, force: true });
});

const render = (name: string, values: object) => helm(['template', name, chart], values);
const install = async (name: string, values: object) =>
  new Release(await render(name, { ...light, ...values }), scratch, network);

test('the chart passes lint, and the schemas of the oldest and a recent Kubernetes', async () => {
  const everything = {
    members: 3,
    image: { repository: 'registry.example.org/pileus', tag: 'x', pullSecrets: ['registry'] },
    auth: { existingSecret: 'root', existingPeerSecret: 'peers' },
    settings: { s3: { baseDomains: ['a.example', 'b.example'] }, 'gateway.cacheBytes': 2 ** 28 },
    persistence: { size: '1Ti', storageClass: 'local' },
    service: { type: 'LoadBalancer', annotations: { a: 'b' } },
    ingress: {
      enabled: true,
      className: 'c',
      s3Host: 's3.x',
      dashboardHost: 'd.x',
      tlsSecret: 't',
    },
    antiAffinity: 'preferred',
    tenants: {
      users: { a: { keys: { A_1: { secretEnv: 'A' }, two: { secretFile: 'b' } } }, b: null },
    },
    apply: { confirm: true, prune: true },
    podAnnotations: { a: 'b' },
    nodeSelector: { disk: 'ssd' },
    tolerations: [{ operator: 'Exists' }],
    extraEnv: [{ name: 'A', value: 'b' }],
    extraVolumes: [{ name: 'extra', emptyDir: {} }],
    extraVolumeMounts: [{ name: 'extra', mountPath: '/extra' }],
  };
  const rendered: string[] = [];
  for (const values of [{}, { members: 3 }, everything]) {
    await helm(['lint', '--strict', chart], values);
    rendered.push(await render('shop', values));
  }
  const storageClasses = { pileus: null, fast: { default: true, parameters: { iops: 2e6 } } };
  for (const values of [{ openrc: 'a' }, { existingSecret: 'login', storageClasses }]) {
    await helm(['lint', '--strict', csiChart], values);
    rendered.push(await helm(['template', 'csi', csiChart], values));
  }
  expect(rendered[3]).toContain(`image: "localhost/pileus:${version}"`);
  expect(rendered[4]?.match(/^kind: StorageClass$/gm)).toHaveLength(1);
  expect(rendered[4]).toContain('"iops": "2000000"');
  await expect(helm(['template', 'csi', csiChart], {})).rejects.toThrow('--set-file openrc=FILE');
  const file = join(scratch, 'rendered.yaml');
  fs.writeFileSync(file, rendered.join('\n'));
  const python = await installPythonPackages(['kubernetes-validate==1.37.0']);
  for (const kubernetes of ['1.25', '1.37'])
    await runOk(join(python, 'bin/kubernetes-validate'), ['--strict', '-k', kubernetes, file]);
  expect(rendered[0]).toContain(`image: "localhost/pileus:${version}"`);
  expect(rendered[0]).toMatch(/PUBLIC_HOST\s+value: "shop-pileus.storage.svc.cluster.local"/);
  expect(rendered[2]).toMatch(/PILEUS_GATEWAY_CACHE_BYTES\s+value: "268435456"/);
  expect(rendered[2]).toMatch(/PILEUS_S3_BASE_DOMAINS\s+value: "a.example,b.example"/);
  await expect(render('shop', { members: 2 })).rejects.toThrow('members');
  await expect(render('shop', { replicas: 3 })).rejects.toThrow('replicas');
  await expect(render('shop', { ingress: { enabled: true } })).rejects.toThrow('s3Host');
});

const objects = new Map<string, Buffer>();

/** One object is a row, and the other has a blob. */
async function store(pod: Pod, name: string): Promise<void> {
  for (const sizeBytes of [100, 300_000]) {
    const [path, body] = [`/uploads/${name}-${sizeBytes}`, randomBytes(sizeBytes)];
    expect((await pod.s3.send({ method: 'PUT', path, body })).status, path).toBe(200);
    objects.set(path, body);
  }
}

async function expectStored(pods: readonly Pod[]): Promise<void> {
  for (const pod of pods)
    for (const [path, stored] of objects) {
      const { status, body } = await pod.s3.send({ method: 'GET', path });
      expect([status, body.equals(stored)], `${path} on ${pod.name}`).toEqual([200, true]);
    }
}

test('one pod keeps its objects at a new address, and takes a new password', async () => {
  for (const [at, rootPassword] of ['first-password', 'second-password'].entries()) {
    const release = await install('one', { auth: { rootPassword } });
    const pod = release.pod(0);
    try {
      await pod.start(10 + at);
      await pod.ready();
      await store(pod, `start-${at}`);
      await expectStored([pod]);
      expect((await fetch(pod.urlOf('dashboard'))).status).toBe(200);
      expect(await pod.stop()).toBe(0);
      expect(pod.log).not.toMatch(/^warning/m);
    } finally {
      await release.remove();
    }
  }
});

test('one values file gives an application its bucket and its key', async () => {
  const iamUsers = { app: { keys: { shop: { secretEnv: 'SHOP' } } } };
  const buckets = { images: { objects: 20_000_000, public: false, grants: { app: 'write' } } };
  const release = await install('app', { tenants: { projects: { shop: { iamUsers, buckets } } } });
  const pod = release.pod(0);
  try {
    await pod.start(12);
    await release.applyTenants();
    const of = (key: string) => release.secret('app-pileus-key-shop', key);
    const key = { access_key: of('AWS_ACCESS_KEY_ID'), secret_key: of('AWS_SECRET_ACCESS_KEY') };
    const s3 = new S3Client(pod.urlOf('s3'), key);
    expect((await s3.send({ method: 'PUT', path: '/images/a' })).status).toBe(200);
  } finally {
    await release.remove();
  }
});

test('one pod grows to three when it restarts with the list of its peers', async () => {
  const release = await install('one', { members: 3, auth: { rootPassword: 'second-password' } });
  try {
    for (const [at, pod] of release.pods.entries()) await pod.start(20 + at);
    release.updateDns();
    await release.ready();
    await expectStored(release.pods);
  } finally {
    await release.remove();
  }
});

describe('three pods', () => {
  let release: Release;
  let nextPlace = 30;
  const pod = (ordinal: number) => release.pod(ordinal);

  async function start(...ordinals: number[]): Promise<void> {
    for (const ordinal of ordinals) await pod(ordinal).start(nextPlace++);
    release.updateDns();
  }

  async function expectWaiting(waiting: Pod): Promise<void> {
    await until(async () =>
      expect(await waiting.probe('readinessProbe')).toEqual({
        status: 503,
        text: expect.stringContaining('waiting for the peers'),
      }),
    );
    expect((await waiting.probe('startupProbe')).status).toBe(200);
    expect((await waiting.probe('livenessProbe')).status).toBe(200);
  }

  beforeAll(async () => {
    objects.clear();
    release = await install('three', { members: 3 });
  });
  afterAll(() => release.remove());

  test('form a cluster once all of them run', async () => {
    await start(2, 0);
    await expectWaiting(pod(0));
    await expectWaiting(pod(2));
    expect(await pod(2).stop()).toBe(0);
    await start(1, 2);
    await release.ready();
    expect(await pod(2).pileus('status').catch(String)).toContain('3 replicas');
    await store(pod(1), 'first');
    await expectStored(release.pods);
    await until(() => pod(2).pileus('status'));
    expect((await fetch(pod(2).urlOf('dashboard'))).status).toBe(200);
  });

  test('serve while each in turn is evicted at once, and gets a new address', async () => {
    for (const ordinal of [2, 1, 0]) {
      expect(await pod(ordinal).evict()).toBe(0);
      release.updateDns();
      await store(pod((ordinal + 1) % 3), `without-${ordinal}`);
      await start(ordinal);
      await release.ready();
    }
    await expectStored(release.pods);
  });

  test('find each other when all take the address of another, and DNS lags', async () => {
    const places = [0, 1, 2].map((ordinal) => nextPlace - 1 - ((ordinal + 1) % 3));
    await release.remove();
    for (const [ordinal, place] of places.entries()) await pod(ordinal).start(place);
    for (const one of release.pods) await until(() => one.probe('livenessProbe'));
    release.updateDns();
    await release.ready();
    await expectStored(release.pods);
  });

  test('the first waits for the others if it has lost its volume, and is refilled', async () => {
    await pod(0).loseVolume();
    await release.remove();
    await start(0);
    await expectWaiting(pod(0));
    await start(1, 2);
    await release.ready();
    await store(pod(0), 'refilled');
    await expectStored(release.pods);
  });

  test('nothing is lost when the other volumes are lost too, one after the other', async () => {
    for (const ordinal of [1, 2]) {
      await pod(ordinal).loseVolume();
      await start(ordinal);
      await release.ready();
    }
    await expectStored(release.pods);
    await until(() => pod(0).pileus('status'));
    const nodes: { name: string }[] = JSON.parse(await pod(0).pileus('node', 'list', '--json'));
    expect(nodes.map(({ name }) => name).sort()).toEqual(release.pods.map(({ name }) => name));
    for (const { log } of release.pods) expect(log).not.toContain('is being restarted');
  });

  test('two lost volumes wait for the operator, also if a join is interrupted', async () => {
    await Promise.all([pod(0).loseVolume(), pod(1).loseVolume()]);
    await start(0, 1);
    await until(() => fs.existsSync(join(pod(0).volume('data'), 'pileus/member-id')));
    await pod(0).kill();
    await start(0);
    await until(async () => (await pod(2).probe('readinessProbe')).status === 503);
    await pod(2).pileus('recover', '--accept-loss');
    await release.ready();
    await expectStored(release.pods);
  });
});
