/**
 * Autoscaling of real servers under a rising and falling load:
 *
 *     node test/conformance/rising-load.ts
 *
 * Prints the times until the group doubles and halves, and the number of failed requests. Exits
 * with 1 unless the group doubles within two minutes and no request fails. It takes ten minutes,
 * and about five minutes of CPU time with emulated guests (`PILEUS_ACCELERATOR=tcg`).
 *
 * The load metric is the bytes sent, which unlike CPU use does not depend on the host's load.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '#common';
import { until } from '#common/testing/until';
import { TestCloud } from '../support/cloud.ts';
import { ProjectClient } from '../support/project-client.ts';
import { SerialShell } from '../support/serial-shell.ts';
import { stacksOf } from './stack-templates.ts';

const settings = JSON.stringify({
  image: { guest: true },
  compute: { accelerator: process.env.PILEUS_ACCELERATOR ?? 'auto' },
  metering: { sweepSeconds: 15 },
});

const [few, many] = [2, 4];
/** The thresholds for scaling up and down, in bytes that a member sends per polling interval. */
const [busy, idle] = [600_000, 200_000];

/** A member gets traffic only after it has signaled completion. */
const member = `heat_template_version: 2021-04-16
parameters: {net: {type: string}}
resources:
  handle: {type: OS::Heat::WaitConditionHandle}
  ready: {type: OS::Heat::WaitCondition, properties: {handle: {get_resource: handle}, timeout: 900}}
  server:
    type: OS::Nova::Server
    properties:
      image: pileus-guest
      flavor: rising
      networks: [{network: {get_param: net}}]
      user_data_format: RAW
      user_data:
        str_replace:
          params: {notify: {get_attr: [handle, curl_cli]}}
          template: |
            #!/bin/sh
            head -c 2000000 /dev/zero >/run/www/data
            notify --data-binary '{"status": "SUCCESS"}'
outputs:
  address: {value: {get_attr: [server, first_address]}}
`;

const policy = (percent: number) => `
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: percent_change_in_capacity, scaling_adjustment: ${percent}, cooldown: 60}`;

const alarm = (operator: string, threshold: number, told: string) => `
    type: OS::Aodh::GnocchiAggregationByResourcesAlarm
    properties:
      resource_type: instance_network_interface
      metric: network.outgoing.bytes
      aggregation_method: rate:mean
      query: {str_replace: {template: '{"!=": {"instance_id": "CLIENT"}}', params: {CLIENT: {get_resource: client}}}}
      granularity: 60
      evaluation_periods: 1
      comparison_operator: ${operator}
      threshold: ${threshold}
      alarm_actions: [{get_attr: [${told}, alarm_url]}]`;

const template = `heat_template_version: 2021-04-16
resources:
  net: {type: OS::Neutron::Net}
  subnet: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: 10.8.0.0/24}}
  client:
    type: OS::Nova::Server
    depends_on: subnet
    properties: {image: pileus-guest, flavor: rising, networks: [{network: {get_resource: net}}]}
  group:
    type: OS::Heat::AutoScalingGroup
    depends_on: subnet
    properties:
      min_size: ${few}
      max_size: ${many}
      drain_seconds: 60
      resource: {type: member.yaml, properties: {net: {get_resource: net}}}
  double: ${policy(100)}
  halve: ${policy(-50)}
  busy: ${alarm('gt', busy, 'double')}
  idle: ${alarm('lt', idle, 'halve')}
outputs:
  client: {value: {get_resource: client}}
  size: {value: {get_attr: [group, current_size]}}
  members: {value: {get_attr: [group, outputs_list, address]}}
`;

class Group {
  private readonly client: ProjectClient;
  private readonly path: string;

  constructor(client: ProjectClient, path: string) {
    this.client = client;
    this.path = path;
  }

  async output<T>(name: string): Promise<T> {
    const { output } = await this.client.call<{ output: { output_value: T } }>(
      'GET',
      `${this.path}/outputs/${name}`,
    );
    return output.output_value;
  }

  async status(): Promise<string> {
    const { stack } = await this.client.call<{ stack: Record<string, string> }>('GET', this.path);
    return `${stack.stack_status} ${stack.stack_status_reason}`;
  }
}

/** Requests a page from each listed member in rounds. Under high load it adds large downloads. */
class Visitor {
  asked = 0;
  readonly failures: string[] = [];
  isHigh = false;
  private readonly group: Group;
  private readonly line: SerialShell;

  constructor(group: Group, line: SerialShell) {
    this.group = group;
    this.line = line;
  }

  async round(turn: number): Promise<void> {
    const members = await this.group.output<readonly string[]>('members');
    const pages = members.map((address) => `${address}/`);
    const much = this.isHigh ? [`${members[turn % members.length]}/data`] : [];
    const urls = [...pages, ...much];
    // BusyBox wget's own timeout option is broken.
    const fetchPage = `timeout 60 wget -q -O /dev/null http://$page || echo "failed $page"`;
    const output = await this.line.run(`for page in ${urls.join(' ')}; do ${fetchPage}; done`);
    this.asked += urls.length;
    this.failures.push(...output.split('\n').filter((one) => one.startsWith('failed')));
  }

  /** Sends rounds until the group, and then its member list, has `size`. Returns both times. */
  async goOn(size: number): Promise<{ readonly had: number; readonly listed: number }> {
    const startedMs = systemClock.monotonicMs();
    const seconds = () => Math.round((systemClock.monotonicMs() - startedMs) / 1_000);
    let had: number | undefined;
    for (let turn = 0; seconds() < 900; turn++) {
      await this.round(turn);
      if ((await this.group.output('size')) === size) had ??= seconds();
      const { length } = await this.group.output<readonly string[]>('members');
      if (had !== undefined && length === size) return { had, listed: seconds() };
      await sleep(2_000);
    }
    throw new Error(`the group never had ${size} members: ${await this.group.status()}`);
  }
}

async function begin(client: ProjectClient): Promise<Group> {
  const images = '/image/v2/images?name=pileus-guest&status=active';
  const hasImage = async () => (await client.call<{ images: unknown[] }>('GET', images)).images;
  await until(hasImage, ({ length }) => length > 0, { timeoutMs: 600_000 });
  const flavor = { name: 'rising', ram: 128, vcpus: 1, disk: 1 };
  await client.call('POST', '/compute/v2.1/flavors', { flavor });
  const stacks = await stacksOf(client);
  const { stack } = await client.call<{ stack: { id: string } }>('POST', stacks, {
    stack_name: 'rising',
    template,
    files: { 'member.yaml': member },
  });
  const group = new Group(client, `${stacks}/rising/${stack.id}`);
  const status = await until(
    () => group.status(),
    (now) => !now.startsWith('CREATE_IN_PROGRESS'),
    { timeoutMs: 1_200_000 },
  );
  if (!status.startsWith('CREATE_COMPLETE')) throw new Error(status);
  return group;
}

const cloud = await TestCloud.start('rising-load', settings);
let line: SerialShell | undefined;
try {
  const client = new ProjectClient(cloud);
  const group = await begin(client);
  console.log(`${few} members serve`);
  line = await SerialShell.open(client, await group.output('client'));
  const visitor = new Visitor(group, line);
  await visitor.goOn(few);
  visitor.isHigh = true;
  const risen = await visitor.goOn(many);
  console.log(
    `${many} members ${risen.had} s after the rise, all of them serving after ${risen.listed} s`,
  );
  visitor.isHigh = false;
  const fallen = await visitor.goOn(few);
  console.log(`${few} members ${fallen.had} s after its end`);
  // Members are deleted a minute after they leave the list.
  for (let turn = 0; turn < 20; turn++) {
    await visitor.round(turn);
    await sleep(5_000);
  }
  console.log(`${visitor.asked} requests, ${visitor.failures.length} failed`);
  for (const failure of visitor.failures.slice(0, 20)) console.log(failure);
  if (risen.had > 120 || visitor.failures.length > 0) process.exitCode = 1;
} finally {
  line?.close();
  await cloud.remove();
}
