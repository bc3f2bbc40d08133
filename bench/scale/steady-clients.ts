/** Continuous S3, Swift and NBD clients that verify reads and record rates and pauses. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '#common';
import { bodyOf, seededUnitRandom } from '../bodies.ts';
import { Connection } from '../connection.ts';
import { type Dialect, dialectOf, type HttpRequest } from '../dialect.ts';
import { NbdClient, withNbd } from '../nbd-client.ts';
import { type ObjectTarget, openSession } from '../session.ts';

export interface Period {
  readonly name: string;
  readonly perSecond: number;
  /** The longest time that one client went without a successful request. */
  readonly pauseSeconds: number;
  readonly failures: readonly string[];
}

/** The stored objects, which the clients read and overwrite with the same content. */
export interface StoredObjectSet {
  readonly small: number;
  readonly large: number;
}

interface Client {
  request(): Promise<void>;
  close(): Promise<void> | void;
}

const smallBytes = 4096;
export const largeBytes = 1024 * 1024;
const blockBytes = 4096;
const blocks = 4096;
const retryMs = 50;

/** The clients of one protocol. Each sends its next request when the last is answered. */
export class SteadyClients {
  private readonly name: string;
  private readonly running: Promise<unknown>;
  private readonly answeredMs: number[];
  private period = newPeriod();
  private isStopping = false;

  constructor(name: string, clients: readonly Client[]) {
    this.name = name;
    this.answeredMs = clients.map(() => performance.now());
    this.running = Promise.all(clients.map((client, at) => this.run(client, at)));
  }

  /** The figures since the last call. */
  take(): Period {
    const { beganMs, answers, pauseMs, failures } = this.period;
    const nowMs = performance.now();
    this.period = newPeriod();
    return {
      name: this.name,
      perSecond: (1000 * answers) / (nowMs - beganMs),
      pauseSeconds: Math.max(pauseMs, nowMs - Math.min(...this.answeredMs)) / 1000,
      failures,
    };
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.running;
  }

  private async run(client: Client, at: number): Promise<void> {
    while (!this.isStopping)
      try {
        await client.request();
        const [nowMs, { period }] = [performance.now(), this];
        period.answers += 1;
        period.pauseMs = Math.max(period.pauseMs, nowMs - (this.answeredMs[at] ?? nowMs));
        this.answeredMs[at] = nowMs;
      } catch (error) {
        this.period.failures.push(`${new Date().toISOString()} ${messageOf(error)}`);
        await sleep(retryMs);
      }
    await client.close();
  }
}

function newPeriod() {
  return { beganMs: performance.now(), answers: 0, pauseMs: 0, failures: [] as string[] };
}

export class StockedContainer {
  private readonly origin: string;
  private readonly dialect: Dialect;
  private readonly stock: StoredObjectSet;

  static async create(target: ObjectTarget, stock: StoredObjectSet): Promise<StockedContainer> {
    const session = await openSession(target);
    const dialect = dialectOf(session, `steady-${target.kind}`);
    const container = new StockedContainer(session.origin, dialect, stock);
    await container.fill();
    return container;
  }

  private constructor(origin: string, dialect: Dialect, stock: StoredObjectSet) {
    this.origin = origin;
    this.dialect = dialect;
    this.stock = stock;
  }

  /** Of 32 requests, one is a listing and one is large. A third of object requests are PUTs. */
  client(seed: number): Client {
    const { small, large } = this.stock;
    const connection = new Connection(this.origin);
    const random = seededUnitRandom(seed);
    const below = (count: number) => Math.floor(random() * count);
    const request = async () => {
      const kind = below(32);
      const index = kind === 0 ? small + below(large) : below(small);
      const { name, body } = this.objectAt(index);
      if (kind === 1) await send(connection, this.dialect.page(name, 100));
      else if (below(3) === 0) await send(connection, this.dialect.object('PUT', name, body));
      else if (!body.equals(await send(connection, this.dialect.object('GET', name))))
        throw new Error(`GET ${name} returned other content`);
    };
    return { request, close: () => connection.close() };
  }

  private async fill(): Promise<void> {
    const connections = Array.from({ length: 16 }, () => new Connection(this.origin));
    const [first = new Connection(this.origin)] = connections;
    await send(first, this.dialect.container('PUT'));
    let next = 0;
    const fill = async (connection: Connection) => {
      while (next < this.stock.small + this.stock.large) {
        const { name, body } = this.objectAt(next++);
        await send(connection, this.dialect.object('PUT', name, body));
      }
      connection.close();
    };
    await Promise.all(connections.map(fill));
  }

  private objectAt(index: number) {
    const name = `object-${index}`;
    return { name, body: bodyOf(name, index < this.stock.small ? smallBytes : largeBytes) };
  }
}

async function send(connection: Connection, request: HttpRequest): Promise<Buffer> {
  const { status, body = Buffer.alloc(0) } = await connection.send(request, true);
  if (status < 300) return body;
  throw new Error(`${request.method} ${request.path}: ${status} ${body.subarray(0, 300)}`);
}

/** Each request writes 4 KiB, flushes, and reads the block back. */
function writeBlocks(seed: number): (disk: NbdClient) => Promise<void> {
  const random = seededUnitRandom(seed);
  let written = 0;
  return async (disk) => {
    const offset = blockBytes * Math.floor(random() * blocks);
    const data = bodyOf(`block-${written++}`, blockBytes);
    await disk.write(offset, data);
    await disk.flush();
    if (!data.equals(await disk.read(offset, blockBytes)))
      throw new Error(`The block at ${offset} has other content`);
  };
}

/** Keeps its connection, like a guest, and connects again after a failure. */
export function volumeClient(uri: string): Client {
  const write = writeBlocks(1);
  let disk: NbdClient | undefined;
  return {
    request: async () => {
      const connected = disk ?? (await NbdClient.connect(uri));
      disk = undefined;
      await write(connected);
      disk = connected;
    },
    close: () => disk?.close(),
  };
}

/** Connects for each request, ten times a second. */
export function reconnectingVolumeClient(uri: string): Client {
  const write = writeBlocks(2);
  return { request: () => sleep(100).then(() => withNbd(uri, write)), close: () => undefined };
}
