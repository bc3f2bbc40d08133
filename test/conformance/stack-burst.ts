/** Times one large stack and many small ones: `node test/conformance/stack-burst.ts [STACKS]`. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseStat } from '../../bench/processes.ts';
import type { CloudInfo } from '../support/cloud.ts';
import {
  type Client,
  type Json,
  openClient,
  projectScope,
  SweepCloud,
} from './guards/sweep-cloud.ts';

export interface StackTiming {
  readonly ms: number;
  readonly cpuMs: number;
}

export interface StackTimes {
  /** The creation and the no-op update of a stack with 100 network resources. */
  readonly networks: StackTiming;
  readonly unchanged: StackTiming;
  /** The time until all concurrent stacks are complete, and that of one listing. */
  readonly many: StackTiming;
  readonly list: StackTiming;
  readonly failed: number;
}

/** Linux's USER_HZ on all supported architectures. */
const ticksPerSecond = 100;

const head = { heat_template_version: '2021-04-16' };
const get = (resource: string) => ({ get_resource: resource });

/** Twenty networks, each with a subnet, a port and a group with a rule. */
const resources = Object.assign(
  {},
  ...Array.from({ length: 20 }, (_, at) => ({
    [`net${at}`]: { type: 'OS::Neutron::Net' },
    [`sub${at}`]: {
      type: 'OS::Neutron::Subnet',
      properties: { network: get(`net${at}`), cidr: `10.1.${at}.0/24` },
    },
    [`port${at}`]: { type: 'OS::Neutron::Port', properties: { network: get(`net${at}`) } },
    [`group${at}`]: { type: 'OS::Neutron::SecurityGroup' },
    [`rule${at}`]: {
      type: 'OS::Neutron::SecurityGroupRule',
      properties: { security_group: get(`group${at}`), port_range_min: 22, port_range_max: 22 },
    },
  })),
) as Json;

const small = Object.fromEntries(Object.entries(resources).slice(0, 10));

export async function stackBurst(info: CloudInfo, count: number): Promise<StackTimes> {
  const client = openClient(new URL(info.endpoints.identity).origin);
  try {
    const world = new SweepCloud(client, info);
    const { username, password, project } = info.admin;
    const token = await world.logIn(username, password, projectScope(project));
    const headers = { 'x-subject-token': token };
    const { json } = await client.call({ method: 'GET', path: '/v3/auth/tokens', token, headers });
    const of = json.token as { readonly project: { readonly id: string } };
    const stacks = `/orchestration/v1/${of.project.id}/stacks`;
    const none = { network: -1, subnet: -1, port: -1, security_group: -1, security_group_rule: -1 };
    const path = `/network/v2.0/quotas/${of.project.id}`;
    await client.call({ method: 'PUT', path, token, body: { quota: none } });
    const create = async (name: string, resources: Json) => {
      const body = { stack_name: name, template: { ...head, resources } };
      const created = await client.call({ method: 'POST', path: stacks, token, body });
      if (created.status !== 201) throw new Error(`${created.status} ${created.text}`);
      return `${stacks}/${name}/${(created.json.stack as { readonly id: string }).id}`;
    };
    const cpuS = (plane: string) => {
      const pid = Number(readFileSync(`${info.data}/run/${plane}.pid`, 'utf8'));
      return parseStat(readFileSync(`/proc/${pid}/stat`, 'utf8'), ticksPerSecond).cpuS;
    };
    const busyMs = () => 1_000 * (cpuS('data-plane') + cpuS('control-plane'));
    const timed = async (work: () => Promise<unknown>): Promise<StackTiming> => {
      const [begunMs, beforeMs] = [performance.now(), busyMs()];
      await work();
      return { ms: performance.now() - begunMs, cpuMs: busyMs() - beforeMs };
    };
    let large = '';
    const networks = await timed(async () => {
      large = await create('large', resources);
      await settled(client, large, token);
    });
    const unchanged = await timed(async () => {
      await client.call({ method: 'PATCH', path: large, token, body: {} });
      await settled(client, large, token);
    });
    let failed = 0;
    const many = await timed(async () => {
      const names = Array.from({ length: count }, (_, at) => `many-${at}`);
      const lane = async () => {
        for (let name = names.pop(); name !== undefined; name = names.pop())
          await create(name, small);
      };
      await Promise.all(Array.from({ length: 8 }, lane));
      const left = async (status: string) =>
        (await client.call({ method: 'GET', path: `${stacks}?status=${status}`, token })).json
          .stacks as Json[];
      while ((await left('IN_PROGRESS')).length > 0) await sleep(1_000);
      failed = (await left('FAILED')).length;
    });
    const list = await timed(() => client.call({ method: 'GET', path: stacks, token }));
    return { networks, unchanged, many, list, failed };
  } finally {
    await client.close();
  }
}

async function settled(client: Client, path: string, token: string): Promise<void> {
  for (;;) {
    const { json } = await client.call({
      method: 'GET',
      path: `${path}?resolve_outputs=false`,
      token,
    });
    const { stack_status: status, stack_status_reason: why } = json.stack as Json;
    if (String(status).endsWith('_COMPLETE')) return;
    if (String(status).endsWith('_FAILED')) throw new Error(`${status}: ${why}`);
    await sleep(50);
  }
}

if (import.meta.main) {
  const { TestCloud } = await import('../support/cloud.ts');
  const { settings } = await import('./guards/run.ts');
  const more = `${settings}orchestration:\n  stacksPerProject: -1\n`;
  const cloud = await TestCloud.start('stack-burst', more);
  try {
    const count = Number(process.argv[2] ?? 1_000);
    const times = await stackBurst(cloud.info, count);
    const render = ({ ms, cpuMs }: StackTiming) =>
      `${(ms / 1_000).toFixed(2)} s, busy for ${(cpuMs / 1_000).toFixed(2)} s`;
    console.log(`100 network resources: ${render(times.networks)}`);
    console.log(`an update without changes: ${render(times.unchanged)}`);
    console.log(`${count} stacks of 10: ${render(times.many)}; ${times.failed} failed`);
    console.log(`a list of them: ${render(times.list)}`);
  } finally {
    await cloud.remove();
  }
}
