/**
 * A release of the Helm chart without Kubernetes. Each pod is a simulated machine that runs this
 * checkout with the rendered arguments and variables. Its `/etc/hosts` stands for the cluster's
 * DNS.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { bridgeOf, type SimulatedNetwork } from '../../../cli/testbed/namespaces.ts';
import { SimulatedMachine } from '../../../cli/testbed/simulated-machine.ts';
import { launcher, root, runOk } from '../../support/cloud.ts';
import { installPrograms } from '../../support/programs.ts';
import { S3Client } from '../../support/s3-client.ts';

export const chart = join(root, 'tools/helm/pileus');
export const csiChart = join(root, 'tools/helm/pileus-csi');
const namespace = 'storage';

export async function helm(args: readonly string[], values: object): Promise<string> {
  const prefix = await installPrograms({ conda: ['kubernetes-helm'] });
  const options = ['--namespace', namespace, '--values', '-'];
  return runOk(join(prefix, 'bin/helm'), [...args, ...options], { input: JSON.stringify(values) });
}

type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe';

type Container = Record<ProbeName, { httpGet: { path: string; port: string } }> & {
  args: string[];
  lifecycle: { preStop: { exec: { command: [string, ...string[]] } } };
  command: [string, ...string[]];
  env: {
    name: string;
    value: string;
    valueFrom?: { secretKeyRef: Record<'name' | 'key', string> };
  }[];
  ports: { name: string; containerPort: number }[];
  volumeMounts: { name: string; mountPath: string }[];
};

interface Manifest {
  kind: string;
  metadata: { name: string };
  data: Record<string, string>;
  spec: {
    replicas: number;
    serviceName: string;
    template: {
      spec: {
        containers: [Container];
        volumes: {
          name: string;
          secret?: { secretName: string; items: { key: string; path: string }[] };
        }[];
      };
    };
  };
}

export class Release {
  readonly pods: Pod[];
  readonly folder: string;
  readonly network: SimulatedNetwork;
  private readonly manifests: readonly Manifest[];
  /** The addresses that DNS has for the pods. */
  private readonly records = new Map<Pod, string>();

  constructor(rendered: string, folder: string, network: SimulatedNetwork) {
    this.manifests = parseAllDocuments(rendered).map((document) => document.toJS());
    this.folder = folder;
    this.network = network;
    const { metadata, spec } = this.get('StatefulSet');
    const names = Array.from({ length: spec.replicas }, (_, at) => `${metadata.name}-${at}`);
    this.pods = names.map((name) => new Pod(this, name));
  }

  get(kind: string, name?: string): Manifest {
    const found = this.manifests.find(
      (one) => one.kind === kind && (name ?? one.metadata.name) === one.metadata.name,
    );
    if (found === undefined) throw new Error(`The chart has no ${kind} ${name ?? ''}`);
    return found;
  }

  secret(name: string, key: string): string {
    return Buffer.from(this.get('Secret', name).data[key] ?? '', 'base64').toString();
  }

  /** Runs the chart's job. The first pod stands for the Service. */
  async applyTenants(): Promise<void> {
    const name = `${this.get('StatefulSet').metadata.name}-tenants`;
    const [{ command, env }] = this.get('Job', name).spec.template.spec.containers;
    const file = join(this.folder, 'tenants.yaml');
    fs.writeFileSync(file, this.get('ConfigMap', name).data['tenants.yaml'] ?? '');
    const variables = env.map(({ name, value, valueFrom }) => [
      name,
      valueFrom
        ? this.secret(valueFrom.secretKeyRef.name, valueFrom.secretKeyRef.key)
        : value.replace(/^http:.*:8082$/, this.pod(0).urlOf('openstack')),
    ]);
    const [program, ...args] = command;
    await runOk(
      program,
      args.map((one) => (one.endsWith('/tenants.yaml') ? file : one)),
      { env: { PATH: `${root}:${process.env.PATH}`, ...Object.fromEntries(variables) } },
    );
  }

  pod(ordinal: number): Pod {
    const pod = this.pods[ordinal];
    if (pod === undefined) throw new Error(`There is no pod ${ordinal}`);
    return pod;
  }

  /** Makes DNS name the pods that run now. */
  updateDns(): void {
    this.records.clear();
    for (const pod of this.pods) if (pod.machine) this.records.set(pod, pod.machine.address);
    for (const pod of this.pods) this.writeHosts(pod);
  }

  /** As with a kubelet, the pod's own entry is never stale. */
  writeHosts(own: Pod): string {
    const domain = `${this.get('StatefulSet').spec.serviceName}.${namespace}.svc.cluster.local`;
    const lines = this.pods.flatMap((pod) => {
      const address = pod === own ? pod.machine?.address : this.records.get(pod);
      return address ? `${address} ${pod.name}.${domain}${pod === own ? ` ${pod.name}` : ''}` : [];
    });
    const path = join(this.folder, `${own.name}.hosts`);
    fs.writeFileSync(path, ['127.0.0.1 localhost', ...lines, ''].join('\n'));
    return path;
  }

  async ready(): Promise<void> {
    for (const pod of this.pods) await pod.ready();
  }

  async remove(): Promise<void> {
    await Promise.all(this.pods.map((pod) => pod.kill()));
  }
}

export class Pod {
  readonly name: string;
  machine: SimulatedMachine | undefined;
  private readonly release: Release;
  private exited: Promise<unknown[]> = Promise.resolve([]);
  private pid = 0;

  constructor(release: Release, name: string) {
    this.release = release;
    this.name = name;
  }

  get log(): string {
    return fs.readFileSync(join(this.release.folder, `${this.name}.log`), 'utf8');
  }

  get s3(): S3Client {
    const secret = (key: string) =>
      this.release.secret(this.release.get('StatefulSet').metadata.name, key);
    const keys = { access_key: secret('rootUser'), secret_key: secret('rootPassword') };
    return new S3Client(this.urlOf('s3'), keys);
  }

  /** `place` is the last octet of its address. The others learn that from `updateDns`. */
  async start(place: number): Promise<void> {
    const { release, name } = this;
    const { folder, network } = release;
    const plan = { name, folder, network, place, bridge: bridgeOf(network) };
    this.machine = new SimulatedMachine({ ...plan, endsWithThisProcess: true });
    await this.machine.powerOn();
    const resolver = `mount --bind "$0" /etc/hosts
      echo 'hosts: files' >/run/nsswitch.conf; mount --bind /run/nsswitch.conf /etc/nsswitch.conf`;
    await runOk('nsenter', [
      ...this.machine.enter,
      'sh',
      '-ec',
      resolver,
      release.writeHosts(this),
    ]);
    for (const { name: volume, secret } of this.spec.volumes)
      for (const { key, path } of secret?.items ?? []) {
        const file = join(this.volume(volume), path);
        fs.mkdirSync(dirname(file), { recursive: true });
        fs.writeFileSync(file, release.secret(secret?.secretName ?? '', key));
      }
    fs.mkdirSync(this.volume('data'), { recursive: true });
    const log = fs.openSync(join(folder, `${name}.log`), 'a');
    const child = spawn('nsenter', [...this.machine.enter, launcher, ...this.container.args], {
      env: { PATH: process.env.PATH, HOME: process.env.HOME, ...this.variables },
      stdio: ['ignore', log, log],
    });
    fs.closeSync(log);
    this.pid = Number(child.pid);
    this.exited = once(child, 'exit');
  }

  /** Like an eviction or an update: the chart's hook runs first. Returns the exit status. */
  async evict(): Promise<unknown> {
    const [program, ...args] = this.container.lifecycle.preStop.exec.command;
    await runOk(program, args);
    return this.stop();
  }

  /** Like the deletion of a pod, without its hook. Returns the exit status. */
  async stop(): Promise<unknown> {
    process.kill(this.pid, 'SIGTERM');
    const [status] = await this.exited;
    await this.kill();
    return status;
  }

  /** Like the loss of its node. */
  async kill(): Promise<void> {
    await this.machine?.powerOff();
    this.machine = undefined;
  }

  async loseVolume(): Promise<void> {
    await this.kill();
    fs.rmSync(this.volume('data'), { recursive: true });
  }

  async probe(name: ProbeName): Promise<{ status: number; text: string }> {
    const { path, port } = this.container[name].httpGet;
    const response = await fetch(`${this.urlOf(port)}${path}`);
    return { status: response.status, text: await response.text() };
  }

  async ready(): Promise<void> {
    await until(async () => {
      const { status, text } = await this.probe('readinessProbe');
      if (status !== 200) throw new Error(`${this.name} is not ready: ${text}`);
    });
  }

  /** Like `kubectl exec POD -- pileus`. */
  pileus(...args: string[]): Promise<string> {
    const enter = this.machine?.enter ?? [];
    return runOk('nsenter', [...enter, launcher, ...args], { env: this.variables });
  }

  urlOf(port: string): string {
    const number = this.container.ports.find(({ name }) => name === port)?.containerPort;
    return `http://${this.machine?.address}:${number}`;
  }

  private get spec() {
    return this.release.get('StatefulSet').spec.template.spec;
  }

  private get container(): Container {
    return this.spec.containers[0];
  }

  /** Paths lead into the folders that stand for the volumes. */
  private get variables(): Record<string, string> {
    const { env, volumeMounts } = this.container;
    const entries = env.map(({ name, value }) => {
      const mount = volumeMounts.find(({ mountPath }) => value.startsWith(`${mountPath}/`));
      return [name, mount ? value.replace(mount.mountPath, this.volume(mount.name)) : value];
    });
    return Object.fromEntries(entries);
  }

  volume(name: string): string {
    return join(this.release.folder, this.name, name);
  }
}
