/** Regions that share IAM, in memory and on a virtual clock, with cuts, crashes and rollbacks. */

import {
  Failure,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { RecordKey, Records } from '#objects';
import type { AccessKey } from '../../../../authenticator.ts';
import { blueKey, testAuthenticator } from '../../../testing/s3-test-server.ts';
import { Accounts } from '../../accounts.ts';
import type { Call } from '../../dispatch/authorizer.ts';
import { runCall } from '../../dispatch/run-call.ts';
import { type IamCalls, SharedIam } from '../shared-iam.ts';

export const account = 'AUTH_blue';

export interface Credentials {
  readonly accessKey: string;
  readonly secret: string;
  readonly token?: string;
}

type Rows = Map<string, Map<string, string>>;

export const textOf = (xml: string, name: string): string =>
  new RegExp(`<${name}>(.*?)</${name}>`).exec(xml)?.[1] ?? '';

export const policyOf = (...statements: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements });

export const allow = (...Action: string[]) => ({ Effect: 'Allow', Action, Resource: '*' });

/** Pages are short, so that listings interleave with changes. */
function memoryRecords(
  rows: Rows,
  pause: () => Promise<void>,
  observe: (key: RecordKey, text: string | undefined) => void = () => {},
): Records {
  const partition = ({ kind, owner }: Omit<RecordKey, 'name'>) => {
    const found = rows.get(`${kind} ${owner}`) ?? new Map<string, string>();
    rows.set(`${kind} ${owner}`, found);
    return found;
  };
  const find = async (key: RecordKey) => {
    await pause();
    observe(key, partition(key).get(key.name));
    return partition(key).get(key.name);
  };
  const update: Records['update'] = async (key, change) => {
    await pause();
    const present = partition(key).get(key.name);
    const text = change(present);
    observe(key, text ?? present);
    if (text === undefined) partition(key).delete(key.name);
    else partition(key).set(key.name, text);
  };
  return {
    find,
    update,
    put: (key, text) => update(key, () => text),
    delete: (key) => update(key, () => undefined),
    count: async (of) => partition(of).size,
    list: async (of, { after, limit }) => {
      await pause();
      const length = Math.min(limit, of.kind === 'iam-user' ? 2 : limit);
      const all = [...partition(of)]
        .filter(([name]) => after === undefined || name > after)
        .sort(([a], [b]) => (a < b ? -1 : 1));
      const entries = all.slice(0, length).map(([name, text]) => ({ name, text }));
      return { entries, more: all.length > length };
    },
  };
}

export class TestRegion {
  readonly name: string;
  readonly id: string;
  epoch = '';
  rows: Rows = new Map();
  isCut = false;
  /** Sends nothing, as in release 0.3, whose rows an upgraded region still has. */
  isOld = false;
  /** Keystone keys that this region knows to be deleted. */
  readonly revoked = new Set<string>();
  /** For each kind of record, the entity that the last action read or wrote last. */
  readonly touched = new Map<string, string>();
  readonly secret: Buffer;
  accounts!: Accounts;
  iam!: SharedIam;
  /** The sender, and another member that also answers calls. */
  private members: SharedIam[] = [];
  private readonly world: IamRegions;
  private process = { isAlive: false };

  constructor(world: IamRegions, name: string, secret = world.random.bytes(32)) {
    this.world = world;
    this.name = name;
    this.id = world.random.bytes(8).toString('hex');
    this.secret = secret;
    this.restart();
  }

  /** The former process stops at its next access to a record. */
  restart(): void {
    const { world, rows, secret } = this;
    const { clock, random } = world;
    this.kill();
    const process = { isAlive: true };
    this.process = process;
    const pause = () => clock.sleep(random.below(4));
    const authenticator = {
      ...testAuthenticator,
      names: { find: async () => [], catchUp: async () => {} },
      s3Secret: async (key: string) =>
        this.revoked.has(key) ? undefined : testAuthenticator.s3Secret(key),
    };
    const observe = ({ kind }: RecordKey, text: string | undefined) => {
      if (/^iam-(user|group|policy|role)$/.test(kind) && text !== undefined)
        this.touched.set(kind, JSON.parse(text).id);
    };
    const shared = { authenticator, secret, clock, random };
    const accounts = new Accounts({ ...shared, records: memoryRecords(rows, pause, observe) });
    const peer = (name: string) => world.regions.find((region) => region.name === name);
    const isReachable = (name: string) => !this.isCut && peer(name)?.isCut === false;
    const send =
      <Name extends keyof IamCalls>(to: string, method: Name) =>
      async (...args: unknown[]) => {
        await pause();
        const callee = peer(to);
        if (!process.isAlive || callee === undefined || !isReachable(to)) throw unreachable();
        const call = (callee.members[random.below(2)] ?? callee.iam).calls(this)[method];
        const result = structuredClone(await Reflect.apply(call, undefined, structuredClone(args)));
        world.sentLength += JSON.stringify([args, result]).length;
        if (!isReachable(to)) throw unreachable();
        return result;
      };
    this.accounts = accounts;
    const open = (isSender: boolean) =>
      new SharedIam({
        ...shared,
        log: silentLogger,
        observers: noObservers,
        records: memoryRecords(rows, async () => {
          await pause();
          if (!process.isAlive) throw unreachable();
        }),
        link: {
          self: this,
          list: () =>
            world.regions.includes(this) ? world.regions.filter((one) => one !== this) : [],
          removed: () => (world.regions.includes(this) ? world.removed : world.regions),
          isReachable,
          isSender: () => isSender && !this.isOld,
          witness: async () => {},
        },
        call: (to) => ({
          greet: send(to, 'greet'),
          merge: send(to, 'merge'),
          fetch: send(to, 'fetch'),
        }),
        identityHome: () => world.regions[0]?.name ?? '',
        projectIds: async () => ['blue', 'red'],
        isOpen: () => true,
        forget: () => accounts.forget(),
      });
    this.iam = open(true);
    this.members = [this.iam, open(false)];
  }

  kill(): void {
    if (this.process.isAlive) this.world.closing.push(...this.members.map((one) => one.close()));
    this.process.isAlive = false;
  }

  /** Returns the function that rolls the region back to now. */
  snapshot(): () => void {
    const rows = structuredClone(this.rows);
    return () => {
      this.rows = structuredClone(rows);
      this.epoch += '+';
      this.restart();
    };
  }

  /** Undefined if the credentials are refused. */
  async authenticate({ accessKey, secret, token }: Credentials): Promise<AccessKey | undefined> {
    try {
      const key =
        token === undefined
          ? await this.accounts.findUserKey(accessKey)
          : await this.accounts.openSession(accessKey, token);
      return key?.secret === secret ? key : undefined;
    } catch (error) {
      if (error instanceof Failure && error.kind !== 'bug') return undefined;
      throw error;
    }
  }

  async run(action: string, form: Record<string, string>, by?: Credentials): Promise<string> {
    const key = await (by ? this.authenticate(by) : testAuthenticator.s3Secret(blueKey.accessKey));
    if (key === undefined) throw new Error(`Cannot run ${action}`);
    const call: Call = {
      accounts: this.accounts,
      caller: { accessKey: (by ?? blueKey).accessKey, identity: key.identity, account },
      nowMs: Math.floor(this.world.clock.nowUs() / 1000),
      context: () => undefined,
      find: (name) => form[name],
      get: (name) => form[name] ?? '',
    };
    return runCall(action, call, Object.keys(form));
  }

  async createKey(UserName: string, by?: Credentials): Promise<Credentials> {
    return credentialsIn(await this.run('CreateAccessKey', { UserName }, by));
  }

  /** With the inline policy `main`, and a key. */
  async createUser(UserName: string, ...statements: object[]): Promise<Credentials> {
    await this.run('CreateUser', { UserName });
    const PolicyDocument = policyOf(...statements);
    if (statements.length > 0)
      await this.run('PutUserPolicy', { UserName, PolicyName: 'main', PolicyDocument });
    return this.createKey(UserName);
  }
}

export function credentialsIn(xml: string): Credentials {
  const token = textOf(xml, 'SessionToken');
  const key = { accessKey: textOf(xml, 'AccessKeyId'), secret: textOf(xml, 'SecretAccessKey') };
  return token === '' ? key : { ...key, token };
}

const unreachable = () => new Failure('unreachable', 'region-unreachable', 'Unreachable');

export class IamRegions {
  readonly clock = new VirtualClock();
  readonly random: Random;
  /** The first is identity's home. */
  regions: TestRegion[] = [];
  readonly removed: TestRegion[] = [];
  readonly closing: Promise<void>[] = [];
  sentLength = 0;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  join(name: string, secret?: Buffer): TestRegion {
    const region = new TestRegion(this, name, secret);
    this.regions.push(region);
    return region;
  }

  /** A removed region joins again, with its rows and a new ID. */
  rejoin(former: TestRegion): TestRegion {
    former.kill();
    const region = this.join(former.name, former.secret);
    region.rows = former.rows;
    region.restart();
    return region;
  }

  remove(region: TestRegion): void {
    this.regions = this.regions.filter((one) => one !== region);
    this.removed.push(region);
  }

  /** Ends all cuts, and waits like `pileus region wait` in each region. */
  async heal(): Promise<void> {
    for (const region of this.regions) region.isCut = false;
    for (const region of this.regions) await this.wait(region);
  }

  async wait(region: TestRegion): Promise<void> {
    const startUs = this.clock.nowUs();
    while (region.iam.lags().some(({ syncedUntilUs }) => syncedUntilUs <= startUs)) {
      if (this.clock.nowUs() > startUs + 60e6) throw new Error(JSON.stringify(region.iam.lags()));
      await this.clock.sleep(100);
    }
  }
}

/** Runs the clock until `scenario` has ended. */
export async function withRegions(
  seed: number,
  scenario: (world: IamRegions) => Promise<void>,
): Promise<void> {
  const world = new IamRegions(seed);
  let isDone = false;
  const running = scenario(world).finally(async () => {
    for (const region of [...world.regions, ...world.removed]) region.kill();
    await Promise.all(world.closing);
    isDone = true;
  });
  const ticking = async () => {
    while (!isDone) await world.clock.advance(100);
  };
  await Promise.all([running, ticking()]);
}
