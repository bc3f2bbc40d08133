/**
 * The CSI driver's chart on a real Kubernetes, from its recipe on. The tests run in order. It needs
 * `micromamba` and Go, and builds Kubernetes' sidecars from their Go modules.
 */
// @covers csi tools/helm/pileus-csi docs/recipes/kubernetes-volume.md
// @alone
// @needs root mmdebstrap umoci runc containerd containernetworking-plugins dnsmasq-base nftables jq gcc libc6-dev curl procps
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import { version } from '#membership/version';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { root } from '../../support/cloud.ts';
import { kubernetesNode, timeoutMs } from './kubernetes-node.ts';
import { buildSidecar, importSidecars } from './sidecars.ts';

vi.setConfig({ testTimeout: timeoutMs });
const node = kubernetesNode();
const work = join(node.folder, 'work');
const patiently = { timeoutMs: 600_000 };

const sh = (script: string) =>
  node.must('bash', '-eo', 'pipefail', '-c', `cd ${work}; export PILEUS_DATA=$PWD/data\n${script}`);
const inPod = (pod: string, script: string) =>
  node.must('kubectl', 'exec', pod, '--', 'sh', '-ec', script);

function apply(manifest: object): Promise<string> {
  fs.writeFileSync(join(work, 'manifest.json'), JSON.stringify({ apiVersion: 'v1', ...manifest }));
  return sh('kubectl apply -f manifest.json');
}

const claim = (name: string, spec: object) =>
  apply({
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: {
      storageClassName: 'fast',
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
      ...spec,
    },
  });

const field = (resource: string, path: string) =>
  sh(`kubectl get ${resource} -o jsonpath='${path}'`);

/** It has each claim at the path of its name. That of `raw` is a device. */
async function startPod(name: string, claims: readonly string[]): Promise<void> {
  const container = {
    name,
    image: `localhost/pileus:${version}`,
    command: ['tini', 'sleep', 'inf'],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: claims.flatMap((one) =>
      one === 'raw' ? [] : { name: one, mountPath: `/mnt/${one}` },
    ),
    volumeDevices: claims.includes('raw') ? [{ name: 'raw', devicePath: '/dev/raw' }] : [],
  };
  const user = { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, runAsGroup: 1000 };
  await apply({
    kind: 'Pod',
    metadata: { name },
    spec: {
      securityContext: { ...user, seccompProfile: { type: 'RuntimeDefault' } },
      containers: [container],
      volumes: claims.map((one) => ({ name: one, persistentVolumeClaim: { claimName: one } })),
    },
  });
  await sh(`kubectl wait --for condition=Ready --timeout 10m pod/${name}`);
}

beforeAll(async () => {
  await node.start();
  await importSidecars(node);
  fs.mkdirSync(work);
  const snapshots = await buildSidecar('snapshotter');
  await sh(`kubectl apply -k ${snapshots}/crd; kubectl wait --for condition=Established crd --all
    ${snapshots}/snapshot-controller --kubeconfig $KUBECONFIG >../log/snapshots.log 2>&1 </dev/null &`);
  for (const name of ['pileus', 'tools']) fs.symlinkSync(join(root, name), join(work, name));
  await sh('PILEUS_CLOUD_PART_POWER=4 ./pileus up --only storage --host 10.244.0.1');
}, 4 * timeoutMs);
afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = 'kubectl logs -n kube-system -l app.kubernetes.io/name=pileus-csi --all-containers';
  console.error(await sh(`kubectl events -A | tail -n 30; ${logs} || true`));
});
afterAll(() => node.remove(), timeoutMs);

test("the recipe's three commands give a bound claim, which a pod writes to", async () => {
  await sh(`IMAGE=localhost/pileus\n${scriptOf('recipes/kubernetes-volume.md')}`);
  await sh("kubectl wait --for jsonpath='{.status.phase}'=Bound --timeout 10m pvc/data");
  await startPod('first', ['data']);
  const written = 'echo one >/mnt/data/file; sync /mnt/data/file; grep /mnt/data /proc/mounts';
  expect(await inPod('first', written)).toMatch(/^\/dev\/loop\d+ \S+ ext4 rw/);
});

test("an upgrade replaces the driver's pods, and interrupts no volume", async () => {
  const pods = () => sh('kubectl get pods -n kube-system -o name');
  const before = (await pods()).trim().split('\n');
  const parameters = { 'csi.storage.k8s.io/fstype': 'xfs', encrypted: true, snapshots: 'daily=2' };
  const values = { storageClasses: { fast: { parameters } }, image: { tag: 'latest' } };
  await sh(`helm upgrade pileus-csi tools/helm/pileus-csi -n kube-system --reuse-values \\
    --values <(echo '${JSON.stringify(values)}') --wait --timeout 10m
    kubectl rollout status -n kube-system daemonset/pileus-csi-node`);
  await until(pods, (now) => before.every((pod) => !now.includes(pod)), patiently);
  // The daemons also reconnect without the files of their container.
  await sh('./pileus down; ./pileus up');
  await inPod('first', 'echo two >>/mnt/data/file; sync /mnt/data/file');
});

test('a pod uses a clone, a restored snapshot and a raw device, and its claims grow', async () => {
  const snapshot = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 'before' };
  await apply({
    apiVersion: `${snapshot.apiGroup}/v1`,
    kind: snapshot.kind,
    metadata: { name: snapshot.name },
    spec: { volumeSnapshotClassName: 'pileus', source: { persistentVolumeClaimName: 'data' } },
  });
  await sh("kubectl wait --for jsonpath='{.status.readyToUse}'=true --timeout 10m vs/before");
  await inPod('first', 'echo three >>/mnt/data/file; sync /mnt/data/file');
  const copy = { storageClassName: 'pileus', resources: { requests: { storage: '10Gi' } } };
  await claim('clone', { dataSource: { kind: 'PersistentVolumeClaim', name: 'data' }, ...copy });
  await claim('restored', { dataSource: snapshot, ...copy });
  await claim('raw', { volumeMode: 'Block' });
  await claim('xfs', {});
  await startPod('second', ['clone', 'restored', 'raw', 'xfs']);
  expect(await inPod('second', 'cat /mnt/clone/file')).toBe('one\ntwo\nthree\n');
  expect(await inPod('second', 'cat /mnt/restored/file')).toBe('one\ntwo\n');
  await inPod('second', 'echo raw | dd of=/dev/raw conv=fsync');
  const larger = JSON.stringify({ spec: { resources: { requests: { storage: '2Gi' } } } });
  await sh(`kubectl patch pvc raw xfs --patch '${larger}'
    kubectl wait --for jsonpath='{.status.capacity.storage}'=2Gi --timeout 10m pvc/raw pvc/xfs`);
  const sizes = 'blockdev --getsize64 /dev/raw; df -BG --output=fstype,size /mnt/xfs';
  expect(await inPod('second', sizes)).toMatch(/^2147483648\n.*^xfs +2G$/ms);
});

test('deleting the pods and claims leaves no volume, device or daemon', async () => {
  await sh('kubectl delete pod first second');
  const isEmpty = (text: string) => text === '';
  await until(() => field('volumeattachments', '{.items[*].kind}'), isEmpty, patiently);
  await sh('kubectl delete vs,pvc --all');
  await until(() => field('pv', '{.items[*].kind}'), isEmpty, patiently);
  expect(await sh('./pileus volume list --project k8s --json')).not.toContain('pvc-');
  expect(await sh('ls /run/pileus-csi; pgrep -a nbdfuse || true')).toBe('');
});
