/** Starts the stores of `bench features`, when a row first needs them. */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import * as tls from 'node:tls';
import { isFailure } from '#common';
import type { Reporting } from '../cluster/cluster-bench.ts';
import { startCloud } from '../cluster/members.ts';
import type { Certificate } from '../cluster/nodes.ts';
import { Network, type Nodes, type Site, thisMachine } from '../cluster/nodes.ts';
import { startGarageNodes, startMinioNodes, startSeaweedNodes } from '../cluster/peers.ts';
import { accessOf, launcherOf } from '../scale/stores/bench-cloud.ts';
import type { PlaceOptions } from '../side-by-side.ts';
import { createCertificate, findProgram } from '../transfers/stores.ts';
import { qcow2Server } from '../volumes/aged-servers.ts';
import { bareNode } from './command-rows.ts';
import { warmUpApis } from './openstack-rows.ts';
import { startTgt } from './tgt.ts';
import type { Sizes } from './trial.ts';
import { kib, mib, type Stage, type Store, type Surroundings, Trial } from './trial.ts';

export interface FeatureOptions extends PlaceOptions, Sizes {
  readonly only?: RegExp;
  readonly clients: readonly number[];
  readonly machines: '1' | '3';
  readonly stores?: readonly string[];
  readonly rounds: number;
  readonly warmUp: number;
  readonly baseline?: string;
  readonly list?: true;
}

/** The ports are relative to `--port-base`. */
const peers = [
  { name: 'minio', program: 'minio', start: startMinioNodes, port: 600, tlsPort: 610 },
  { name: 'seaweedfs', program: 'weed', start: startSeaweedNodes, port: 620 },
  { name: 'garage', program: 'garage', start: startGarageNodes, port: 640 },
];

const apiSettings = {
  api: { requestsPerSecondMax: 0 },
  volume: { volumesPerProject: -1, snapshotsPerProject: -1, gigabytesPerProject: -1 },
};

/** The optional services answer their APIs, but run no guest and change nothing on the host. */
const allServices = {
  ...apiSettings,
  cloud: { installPackages: false, replicas: 1 },
  image: { guest: false },
  compute: { hypervisor: 'fake', instancesPerProject: -1, coresPerProject: -1 },
  network: { backend: 'none', networksMax: -1, portsMax: -1 },
};

export class Stages {
  readonly #options: FeatureOptions;
  readonly #log: Reporting['log'];
  readonly #running: AsyncDisposableStack;
  readonly #nodes: Nodes;
  readonly #around: Surroundings;
  readonly #started = new Map<string, Promise<Trial[]>>();

  constructor(options: FeatureOptions, { signal, log }: Reporting, running: AsyncDisposableStack) {
    this.#options = options;
    this.#log = log;
    this.#running = running;
    this.#nodes = options.machines === '1' ? thisMachine : running.use(new Network()).nodes;
    const folder = fs.mkdtempSync(join(resolve(options.folder), 'pileus-features-'));
    running.defer(() => fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
    const programs = (name: string) => findProgram(name, options.programs, 'features');
    this.#around = { signal, folder, programs };
  }

  /** Pileus comes first. */
  async of(stage: Stage): Promise<Trial[]> {
    const plain = () => this.#once('Pileus', () => this.#pileus(0, { settings: apiSettings }));
    const plainPeers = () => this.#once('the other stores', () => this.#peers());
    switch (stage) {
      case 's3':
        return [...(await plain()), ...(await plainPeers())];
      case 'tls':
        return this.#once('the stores with TLS', () => this.#withTls());
      case 'volumes':
        return [...(await plain()), ...(await this.#once('qemu-nbd', async () => this.#qemu()))];
      case 'iscsi':
        return [...(await plain()), ...(await this.#once('tgt', () => this.#tgt()))];
      case 'commands': {
        const node = new Trial({ name: bareNode, pids: () => [] }, this.#around);
        const all = await this.of('s3');
        return [...all.filter(({ store }) => store.pileus || store.name === 'MinIO'), node];
      }
      case 'openstack': {
        const start = () => this.#pileus(400, { settings: allServices, only: 'all' });
        // A cluster with all services would need PostgreSQL.
        const trials = await (this.#nodes.length > 1
          ? plain()
          : this.#once('Pileus with all services', start));
        for (const trial of trials) await warmUpApis(trial, this.#options.warmUp);
        return trials;
      }
    }
  }

  #once(name: string, start: () => Promise<Store[]>): Promise<Trial[]> {
    const started = this.#started.get(name) ?? this.#start(name, start);
    this.#started.set(name, started);
    return started;
  }

  async #start(name: string, start: () => Promise<Store[]>): Promise<Trial[]> {
    this.#log(`starting ${name}`);
    const trials = (await start()).map((store) => new Trial(store, this.#around));
    for (const trial of trials) {
      this.#running.use(trial.client);
      if (trial.store.access !== undefined) await warmUp(trial, this.#options.warmUp);
    }
    return trials;
  }

  #siteOf(name: string, certificate?: Certificate): Site {
    this.#around.signal.throwIfAborted();
    const folder = join(this.#around.folder, name);
    fs.mkdirSync(folder);
    return { nodes: this.#nodes, folder, running: this.#running, tls: certificate };
  }

  async #pileus(
    port: number,
    { settings, certificate, only }: { settings?: object; certificate?: Certificate; only?: 'all' },
  ) {
    const { checkout, baseline } = this.#options;
    const stores: Store[] = [];
    for (const [at, source] of [
      checkout,
      ...(baseline === undefined ? [] : [baseline]),
    ].entries()) {
      const portBase = this.#options.portBase + port + 100 * at;
      const site = this.#siteOf(`pileus-${portBase}`, certificate);
      const {
        first: { cloud },
        pids,
      } = await startCloud(site, launcherOf(source), { portBase, settings, only });
      const info = await cloud.up();
      const createVolume = async (name: string, sizeBytes: number) => {
        const words = ['volume', 'create', name, '--size', `${sizeBytes / mib}MiB`, '--json'];
        return JSON.parse(await cloud.command(...words)).nbd_unix;
      };
      const createTarget = async (name: string, sizeBytes: number) => {
        await createVolume(name, sizeBytes);
        return JSON.parse(await cloud.command('volume', 'export', name, '--iscsi', '--json')).uri;
      };
      const name = at === 0 ? 'Pileus' : 'baseline';
      // The cloud with all services gets no objects, and so no warm-up with them.
      const objects = only === undefined && { access: accessOf(info), createVolume, createTarget };
      stores.push({ name, pids, pileus: { cloud, info }, ...objects });
    }
    return stores;
  }

  async #peers(certificate?: Certificate): Promise<Store[]> {
    const stores: Store[] = [];
    for (const peer of peers) {
      const port = certificate ? peer.tlsPort : peer.port;
      const program = port && this.#findPeer(peer.name, peer.program);
      if (!port || !program) continue;
      const site = this.#siteOf(`${peer.name}-${port}`, certificate);
      stores.push(await peer.start(site, program, this.#options.portBase + port));
    }
    return stores;
  }

  async #withTls(): Promise<Store[]> {
    const certificate = await createCertificate(this.#around.folder, this.#nodes);
    tls.setDefaultCACertificates([fs.readFileSync(certificate.certificateFile)]);
    return [...(await this.#pileus(200, { certificate })), ...(await this.#peers(certificate))];
  }

  #qemu(): Store[] {
    if (this.#findPeer('qemu-nbd', 'qemu-nbd') === undefined) return [];
    const server = qcow2Server(join(this.#around.folder, 'qemu'));
    this.#running.defer(server.stop);
    return [{ name: 'qemu-nbd', pids: server.pids, createVolume: server.create }];
  }

  async #tgt(): Promise<Store[]> {
    const program = this.#findPeer('tgt', 'tgtd');
    if (program === undefined) return [];
    return [await startTgt(this.#siteOf('tgt'), program, this.#options.portBase + 660)];
  }

  /** A peer that `--stores` names must be installed. */
  #findPeer(name: string, program: string): string | undefined {
    const { stores } = this.#options;
    if (stores?.includes(name) === false) return undefined;
    try {
      return this.#around.programs(program);
    } catch (error) {
      if (stores !== undefined || !isFailure(error, 'missing')) throw error;
      this.#log(`${name} is not installed`);
      return undefined;
    }
  }
}

/** V8 compiles the common path of a request only after thousands of them. The peers need few. */
async function warmUp(trial: Trial, requests: number): Promise<void> {
  const count = Math.ceil(trial.store.pileus ? requests : requests / 20);
  for (const [share, size] of [
    [1, 4 * kib],
    [20, 256 * kib],
  ] as const) {
    const objects = await trial.fill(Math.ceil(count / share), size);
    for (const method of ['GET', 'HEAD', 'DELETE'] as const)
      await trial.sendAll(objects.map(({ path }) => trial.s3(method, path)));
  }
}
