/** A region of one machine, with the real identity service and the real link. */
import { AsyncLocalStorage } from 'node:async_hooks';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { assert, defaultsOf, isFailure, type Logger, silentLogger } from '#common';
import type { RegionHandlers } from '#replicator/regions/call-table';
import { withIdentity } from '#replicator/regions/identity-calls';
import { invoke, remoteCalls } from '#replicator/regions/link/remote-calls';
import { type LinkEndpoint, openLinkEndpoint } from '#replicator/regions/link-endpoint';
import { RegionStore } from '#replicator/regions/region-store';
import { MemoryStore } from '../../../../block-gateway/testing/memory-store.ts';
import { Accounts } from '../../../../cloud/identity/accounts.ts';
import { Authenticator } from '../../../../cloud/identity/authenticate/authenticator.ts';
import { bootstrap, publishCatalog } from '../../../../cloud/identity/bootstrap.ts';
import { Contexts } from '../../../../cloud/identity/contexts.ts';
import { IdentityCore } from '../../../../cloud/identity/core.ts';
import { Directories } from '../../../../cloud/identity/directory/directories.ts';
import { identityMigrations } from '../../../../cloud/identity/migrations/index.ts';
import type { RegionLink } from '../../../../cloud/identity/regions/region-link.ts';
import { IdentityReplication } from '../../../../cloud/identity/regions/replication.ts';
import { newKeyPair } from '../../../../cloud/identity/resources/credentials/credentials.ts';
import { identitySettings } from '../../../../cloud/identity/settings.ts';
import { Tokens } from '../../../../cloud/identity/tokens/tokens.ts';
import { ensureMigratedFile } from '../../../../cloud/state/testing/migrated-file.ts';
import type { SimulationRun } from '../../failover/scene.ts';
import { drive } from '../../simulation/drive.ts';
import { HostClock } from '../../simulation/host-clock.ts';
import type { RegionNetwork } from '../link/network.ts';
import { SimState } from './sim-state.ts';

export interface IdentityWorld {
  readonly scene: SimulationRun;
  readonly network: RegionNetwork;
  readonly folder: string;
}

export interface IdentityProcess {
  readonly clock: HostClock;
  readonly state: SimState;
  readonly core: IdentityCore;
  readonly contexts: Contexts;
  readonly tokens: Tokens;
  readonly accounts: Accounts;
  readonly replication: IdentityReplication;
  readonly link: LinkEndpoint;
  readonly commands: RegionHandlers;
}

export interface MachineSnapshot {
  readonly database: Buffer;
  readonly rows: MemoryStore['rows'];
}

/** Called when a client's request has hashed its password, and begins to need virtual time. */
export const onReachingLink = new AsyncLocalStorage<() => void>();

const salt = Buffer.alloc(32, 1);
const port = 8096;
const settings = { ...defaultsOf(identitySettings), passwordCostLog2: 4, followMs: 60_000 };

export class IdentityRegion {
  readonly name: string;
  /** Undefined while it is down. */
  process: IdentityProcess | undefined;
  private readonly world: IdentityWorld;
  private readonly storage = new MemoryStore();
  private readonly path: string;
  private readonly sealingKey: Buffer;
  private readonly skew: { us: number };

  constructor(name: string, world: IdentityWorld) {
    const { random } = world.scene;
    this.name = name;
    this.world = world;
    this.path = join(world.folder, `${name}-${random.bytes(4).toString('hex')}.sqlite`);
    this.sealingKey = random.bytes(32);
    this.skew = { us: world.scene.pick([0, 0.3, -2]) * 1e6 };
  }

  get running(): IdentityProcess {
    assert(this.process !== undefined, 'the region runs');
    return this.process;
  }

  /** Call while virtual time stands still: keys and password hashes take real time. */
  async start(): Promise<void> {
    const { scene } = this.world;
    const clock = new HostClock(scene.clock, this.skew);
    const common = { clock, random: scene.random, log: this.log() };
    await ensureMigratedFile(this.path, [identityMigrations]);
    await RegionStore.open({ ...common, tables: this.storage.tables, salt });
    const state = new SimState(this.path, clock);
    const core = new IdentityCore({ ...common, state, settings, sealingKey: this.sealingKey });
    await core.open();
    const names = { username: 'admin', project: 'admin', domain: 'Default' };
    if (await bootstrap(core, { ...names, password: 'admin', ...newKeyPair(scene.random) }))
      // An operator's own endpoints: the region does not publish them again if they are lost.
      await publishCatalog(core, [{ type: 'dns', name: 'dns', url: `https://${this.name}` }]);
    const contexts = new Contexts(core);
    const tokens = new Tokens(core, contexts);
    const accounts = new Accounts(core, new Authenticator(core, tokens, new Directories(core)));
    const linked = await drive(scene.clock, { failure: undefined }, this.openLink(core, clock));
    this.process = { clock, state, core, contexts, tokens, accounts, ...linked };
  }

  kill(): void {
    if (this.process === undefined) return;
    this.process.clock.isAlive = false;
    void this.process.state.close();
    this.process = undefined;
  }

  snapshot(): MachineSnapshot {
    return { database: this.running.state.snapshot(), rows: new Map(this.storage.rows) };
  }

  rollBack({ database, rows }: MachineSnapshot): void {
    this.kill();
    fs.writeFileSync(this.path, database);
    this.storage.rows = new Map(rows);
  }

  private async openLink(core: IdentityCore, clock: HostClock) {
    const { scene, network } = this.world;
    const { name, storage } = this;
    const address = `${name}:${port}`;
    const opened = Promise.withResolvers<LinkEndpoint>();
    const calls = async () => (await opened.promise).controlPlaneCalls;
    const identityLink: RegionLink = {
      view: async (fresh) => {
        onReachingLink.getStore()?.();
        return (await calls()).view(fresh);
      },
      moveHome: async (region) => (await calls()).moveHome(region),
      peer: (region, isUrgent) =>
        remoteCalls('identity', async (call) => (await calls()).callPeer(region, call, isUrgent)),
    };
    const catalog = [{ type: 'identity', name: 'keystone', url: `https://${name}/v3` }];
    const parts = { core, link: identityLink, isRestored: false, catalog: () => catalog };
    const replication = await IdentityReplication.open(parts);
    const { control } = replication;
    const link = await openLinkEndpoint({
      tables: storage.tables,
      salt,
      clock,
      random: scene.random,
      log: core.log,
      transport: network.transportOf({ region: name, address, clock }),
      member: address,
      listenAddress: { host: name, port },
      advertisedAddress: address,
      endpoints: { api: '', dashboard: '' },
      identity: {
        ...control,
        // The control plane goes on while its answer is on the way to the data plane.
        admit: async (admission) => {
          const formerNames = await control.admit(admission);
          await clock.sleep(scene.random.below(3_000));
          return formerNames;
        },
      },
      controlPlane: {
        answer: (from, call) => invoke(replication.peer(from), call),
        identityLag: async () =>
          (await replication.lag()).map((lag) => ({ ...lag, kind: 'identity', name: 'keystone' })),
        compareIdentity: async ({ region }) => [
          { name: 'keystone', ...(await replication.compare(region)) },
        ],
        volumeLag: async () => [],
        compareVolumes: async () => [],
      },
      roles: [],
    });
    opened.resolve(link);
    const { commands, store } = link;
    const decorated = withIdentity(commands, { store, identity: control, clock });
    return { replication, link, commands: { ...commands, ...decorated } };
  }

  /** Background work may fail only in the ways that faults cause. */
  private log(): Logger {
    const { scene } = this.world;
    const write = (fields: string | { err?: unknown; region?: string }, message = fields) => {
      const { err, ...facts } = typeof fields === 'string' ? {} : fields;
      const isExpected = err === undefined || (isFailure(err) && err.kind !== 'bug');
      scene.check(isExpected, `${this.name} failed with ${err}`);
      scene.note(`${this.name}: ${message} ${JSON.stringify(facts)} ${err ?? ''}`);
    };
    return Object.assign(Object.create(silentLogger), { error: write, warn: write, info: write });
  }
}
