/**
 * A burst of server creations, each with a security group and a volume, while other users log in
 * and list. `node test/conformance/burst.ts [SERVERS]` prints latencies, errors and final states.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../support/cloud.ts';
import type { Call, Json } from './guards/calls.ts';
import { type Client, openClient, projectScope, SweepCloud } from './guards/sweep-cloud.ts';

export interface BurstLatencies {
  readonly what: string;
  readonly ms: readonly number[];
}

export interface Burst {
  /** The times until the last response, and until the last server was created. */
  readonly answeredMs: number;
  readonly madeMs: number;
  /** Unexpected error responses. */
  readonly refused: readonly string[];
  readonly servers: Readonly<Record<string, number>>;
  /** Latencies of the creations, and of other users' concurrent requests. */
  readonly waits: readonly BurstLatencies[];
}

/** The other users' pause between requests. */
const betweenMs = 100;

const compute = '/compute/v2.1';
const volume = '/volume/v3';

/** `name` is the project that creates the servers. */
export async function burst(info: CloudInfo, count: number, name = 'burst'): Promise<Burst> {
  const { origin } = new URL(info.endpoints.identity);
  const [client, others] = [openClient(origin, count), openClient(origin)];
  try {
    const world = new SweepCloud(others, info);
    await world.open(`-of-${name}`);
    const { token, server } = await prepareProject(world, name);
    const refused: string[] = [];
    const answered = async (from: Client, call: Call, status: number) => {
      const begunMs = performance.now();
      const answer = await from.call(call);
      if (answer.status !== status)
        refused.push(`${call.method} ${call.path}: ${answer.status} ${answer.text}`);
      return { json: answer.json, ms: performance.now() - begunMs };
    };
    const listing = (path: string): Call => ({ method: 'GET', path, token });
    const calls: Readonly<Record<string, readonly [Call, number]>> = {
      'log in': [logIn(name), 201],
      'list servers': [listing(`${compute}/servers/detail`), 200],
      'list volumes': [listing(`${volume}/volumes/detail`), 200],
      'list networks': [listing('/network/v2.0/networks'), 200],
      'list images': [listing('/image/v2/images'), 200],
    };
    const begunMs = performance.now();
    let isOver = false;
    const meanwhile = Object.entries(calls).map(async ([what, [call, status]]) => {
      const ms: number[] = [];
      while (!isOver) {
        ms.push((await answered(others, call, status)).ms);
        await sleep(betweenMs);
      }
      return { what, ms };
    });
    const creations = Array.from({ length: count }, (_, at) => {
      const body = { server: { ...server, name: `burst-${at}` } };
      return answered(client, { method: 'POST', path: `${compute}/servers`, token, body }, 202);
    });
    const created = (await Promise.all(creations)).map(({ ms }) => ms);
    const answeredMs = performance.now() - begunMs;
    const servers = await untilCreated(others, token);
    const createdMs = performance.now() - begunMs;
    isOver = true;
    const waits = [{ what: 'create a server', ms: created }, ...(await Promise.all(meanwhile))];
    return { answeredMs, madeMs: createdMs, refused, servers, waits };
  } finally {
    await Promise.all([client.close(), others.close()]);
  }
}

const logIn = (name: string): Call => ({
  method: 'POST',
  path: '/v3/auth/tokens',
  body: {
    auth: {
      identity: {
        methods: ['password'],
        password: { user: { name, password: name, domain: { id: 'default' } } },
      },
      scope: projectScope(name),
    },
  },
});

/** Creates a project with enough quota and a security group, and builds its server request. */
async function prepareProject(
  world: SweepCloud,
  name: string,
): Promise<{ readonly token: string; readonly server: Json }> {
  const project = await world.create('/v3/projects', 'project', { name });
  const user = await world.create('/v3/users', 'user', { name, password: name });
  await world.grant(`projects/${project}`, user, 'member');
  const none = { instances: -1, cores: -1, ram: -1 };
  for (const [path, quota_set] of [
    [`${compute}/os-quota-sets/${project}`, none],
    [`${volume}/os-quota-sets/${project}`, { volumes: -1, gigabytes: -1 }],
  ] as const)
    await world.make({ method: 'PUT', path, body: { quota_set } });
  const token = await world.logIn(name, name, projectScope(name));
  const body = { security_group: { name: 'web' } };
  await world.make({ method: 'POST', path: '/network/v2.0/security-groups', token, body });
  const disk = { source_type: 'image', destination_type: 'volume', uuid: world.bootableId };
  const server = {
    flavorRef: '1',
    networks: 'none',
    security_groups: [{ name: 'web' }],
    block_device_mapping_v2: [
      { ...disk, boot_index: 0, volume_size: 1, delete_on_termination: true },
    ],
  };
  return { token, server };
}

/** Counts the servers by final status. */
const untilCreated = (client: Client, token: string) =>
  until(
    () => countServers(client, token),
    (count) => count.BUILD === undefined,
  );

async function countServers(client: Client, token: string): Promise<Record<string, number>> {
  const count: Record<string, number> = {};
  let path = `${compute}/servers/detail?limit=1000`;
  while (path !== '') {
    const { json } = await client.call({ method: 'GET', path, token });
    for (const { status } of json.servers as { readonly status: string }[])
      count[status] = (count[status] ?? 0) + 1;
    const [next] = (json.servers_links ?? []) as { readonly href: string }[];
    path = next === undefined ? '' : new URL(next.href).pathname + new URL(next.href).search;
  }
  return count;
}

if (import.meta.main) {
  const { TestCloud } = await import('../support/cloud.ts');
  const { settings } = await import('./guards/run.ts');
  const cloud = await TestCloud.start('burst', settings);
  try {
    const { answeredMs, madeMs, refused, servers, waits } = await burst(
      cloud.info,
      Number(process.argv[2] ?? 400),
    );
    const seconds = (ms = 0) => `${(ms / 1_000).toFixed(2)} s`;
    console.log(`answered after ${seconds(answeredMs)}, made after ${seconds(madeMs)}`, servers);
    for (const { what, ms } of waits) {
      const sorted = ms.toSorted((a, b) => a - b);
      const middle = sorted[Math.floor(sorted.length / 2)];
      console.log(
        `${what}: ${ms.length}, median ${seconds(middle)}, worst ${seconds(sorted.at(-1))}`,
      );
    }
    console.log(`refused: ${refused.length}`, [...new Set(refused)].slice(0, 5));
  } finally {
    await cloud.remove();
  }
}
