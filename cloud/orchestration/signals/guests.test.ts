/** Software deployments, signals from guests and alarms, and scaling groups. */
// @slow

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { systemClock } from '#common';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from '../testing/cloud.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const head = 'heat_template_version: 2021-04-16\n';
const create = (name: string, template: string) =>
  cloud.call('member', 'POST', '/stacks', { stack_name: name, template });
const own = async (name: string) =>
  new URL((await cloud.call('member', 'GET', `/stacks/${name}`)).location ?? '').pathname;

describe('a stack', () => {
  test('deploys a software config to a server, which fetches it and signals the result', async () => {
    const template = `${head}
resources:
  server:
    type: OS::Nova::Server
    properties: {flavor: small, image: blank, networks: [{network: public}], user_data_format: SOFTWARE_CONFIG, user_data: "#!/bin/sh"}
    metadata: {colour: red}
  config:
    type: OS::Heat::SoftwareConfig
    properties: {group: script, config: echo, inputs: [{name: who, default: me}], outputs: [{name: said}, {name: wrong, error_output: true}]}
  one:
    type: OS::Heat::SoftwareDeployment
    properties: {config: {get_resource: config}, server: {get_resource: server}, input_values: {more: 1}}
  more:
    type: OS::Heat::StructuredDeploymentGroup
    depends_on: one
    properties: {config: {get_resource: facts}, servers: {a: {get_resource: server}}, input_values: {who: you}, signal_transport: NO_SIGNAL}
  facts:
    type: OS::Heat::StructuredConfig
    properties: {config: {name: {get_input: who}}}
outputs:
  said: {value: {get_attr: [one, said]}}
  out: {value: {get_attr: [one, deploy_stdout]}}
`;
    const raw = template.replace('user_data_format: SOFTWARE_CONFIG, ', '');
    expect((await create('setup', raw)).body.error.message).toContain('user_data_format should be');
    expect((await create('setup', template)).status).toBe(201);
    await until(async () =>
      expect((await cloud.call('member', 'GET', '/software_deployments')).body).toMatchObject({
        software_deployments: [{ status: 'IN_PROGRESS', action: 'CREATE' }],
      }),
    );
    const listed = (await cloud.call('member', 'GET', '/software_deployments')).body;
    const [{ server_id: serverId, id }] = listed.software_deployments;
    const userData = String(cloud.services.resources.get(`/servers/${serverId}`)?.user_data);
    const script = Buffer.from(userData, 'base64').toString();
    expect(script).toContain('169.254.169.254/openstack/latest/deployments.json');
    expect(script).toContain('#!/bin/sh');
    const guest = { serverId, projectId: 'p'.repeat(32) };
    const document = JSON.parse((await cloud.deploymentsFor(guest)) ?? '');
    expect(await cloud.deploymentsFor({ ...guest, projectId: 'q'.repeat(32) })).toBeUndefined();
    expect(document).toMatchObject({
      colour: 'red',
      deployments: [{ group: 'script', config: 'echo' }],
    });
    const inputs = document.deployments[0].inputs.map((one: { name: string; value: string }) => [
      ...[one.name, one.value],
    ]);
    const { who, more, deploy_signal_id: url } = Object.fromEntries(inputs);
    expect([who, more]).toEqual(['me', 1]);
    const name = url.slice(url.lastIndexOf('/') + 1);
    const answer = { deploy_stdout: 'fine', deploy_status_code: 0, said: 'yes' };
    const signalFrom = (from: string) =>
      cloud.takeSignal({ ...guest, serverId: from, name, body: JSON.stringify(answer) });
    await expect(signalFrom('another')).rejects.toMatchObject({ kind: 'missing' });
    const over = { ...guest, name: 'deployment.over', body: '' };
    expect(await cloud.takeSignal(over)).toBe(false);
    const shown = async (who: string) => {
      const { body } = await cloud.call(
        who,
        'GET',
        `${await own('setup')}/resources/server/metadata`,
      );
      const [{ inputs: all }] = body.metadata.deployments;
      return all.find((one: { name: string }) => one.name === 'deploy_signal_id')?.value;
    };
    expect(await shown('reader')).toBeUndefined();
    const address = new URL(await shown('member')).pathname;
    expect(address).toMatch(/^\/v1\/p+\/signals\/signal\./);
    expect((await cloud.call('', 'POST', `${address}x`, {})).status).toBe(401);
    expect((await cloud.call('', 'POST', address, answer)).status).toBe(200);
    const created = await cloud.settled('setup');
    expect(created.stack_status).toBe('CREATE_COMPLETE');
    expect(created.outputs.map((one: { output_value: string }) => one.output_value)).toEqual([
      ...['yes', 'fine'],
    ]);
    const metadata = await cloud.call(
      'member',
      'GET',
      `/software_deployments/metadata/${serverId}`,
    );
    const configs = metadata.body.metadata.map((one: { config: unknown }) => one.config);
    expect(configs).toContainEqual({ name: 'you' });
    const path = await own('setup');
    await cloud.call('member', 'PUT', path, { template: template.replace('more: 1', 'more: 2') });
    await until(async () =>
      expect((await cloud.call('member', 'GET', `/software_deployments/${id}`)).body).toMatchObject(
        { software_deployment: { status: 'IN_PROGRESS', action: 'UPDATE' } },
      ),
    );
    await cloud.takeSignal({ ...guest, name, body: '{"deploy_status_code": 3}' });
    expect((await cloud.settled('setup')).stack_status_reason).toContain(
      'Deployment exited with non-zero status code: 3',
    );
    await cloud.call('member', 'DELETE', path);
    await until(async () =>
      expect((await cloud.call('member', 'GET', '/software_deployments')).body).toEqual({
        software_deployments: [],
      }),
    );
  });

  test('scales a group on signals, and writes an event when it cannot', async () => {
    const template = `${head}
resources:
  group:
    type: OS::Heat::AutoScalingGroup
    properties: {min_size: 1, max_size: 9, hourly_price_max: 0.3, drain_seconds: 1, resource: {type: OS::Neutron::Net}}
  more:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: change_in_capacity, scaling_adjustment: 1, cooldown: 60}
  all:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: exact_capacity, scaling_adjustment: 9}
  less:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: exact_capacity, scaling_adjustment: 2, cooldown: 900, schedule: {start: 0 0 1 1 *}}
outputs:
  size: {value: {get_attr: [group, current_size]}}
  names: {value: {get_attr: [group, outputs_list, name]}}
`;
    await create('grows', template);
    await cloud.settled('grows');
    const path = await own('grows');
    const signal = async (name: string, body: object = {}) => {
      await cloud.call('member', 'POST', `${path}/resources/${name}/signal`, body);
      const { events: all } = (await cloud.call('member', 'GET', `${path}/events`)).body;
      return all.at(-1).resource_status_reason;
    };
    const size = async () =>
      (await cloud.call('member', 'GET', `${path}/outputs/size`)).body.output.output_value;
    expect(await signal('more', { current: 'ok' })).toContain('the alarm has cleared');
    await cloud.operations.restore.begin('command', 0);
    expect(await signal('more')).toContain('not scaled');
    await cloud.operations.restore.finish();
    expect(await signal('more')).toContain('group scales from 1 to 2');
    await until(async () => expect(await size()).toBe(2));
    expect(await signal('more')).toContain('cooldown ends in');
    // Each member costs 0.1 an hour.
    expect(await signal('all')).toContain(
      'group scales from 2 to 3, since 9 would cost more than 0.3 an hour',
    );
    await until(async () => expect(await size()).toBe(3));
    // A template update keeps the size that signals have set.
    await cloud.call('member', 'PUT', path, {
      template: template.replace('cooldown: 60', 'cooldown: 1'),
    });
    const { outputs } = await cloud.settled('grows');
    expect([outputs[0].output_value, outputs[1].output_value.length]).toEqual([3, 3]);

    const runSchedules = () => cloud.schedules.step(new AbortController().signal);
    await runSchedules();
    expect(await size()).toBe(3);
    const soon = template.replace(
      'start: 0 0 1 1 *',
      'start: "* * * * * *", timezone: Europe/Ljubljana',
    );
    const odd = template.replace('start: 0 0 1 1 *', 'start: never');
    const refused = await cloud.call('member', 'PUT', path, { template: odd });
    expect(refused.body.error.message).toContain('does not match pattern');
    await cloud.call('member', 'PUT', path, { template: soon });
    await cloud.settled('grows');
    await cloud.operations.restore.begin('command', 0);
    // The schedule is due every second.
    await systemClock.sleep(1_100);
    await runSchedules();
    expect([(await cloud.settled('grows')).stack_status, await size()]).toEqual([
      'UPDATE_COMPLETE',
      3,
    ]);
    await cloud.operations.restore.finish();
    await until(async () => expect([await runSchedules(), await size()]).toEqual(['idle', 2]));
    // A member that is no longer listed drains for a while before it is deleted.
    const nets = () =>
      [...cloud.services.resources.keys()].filter((path) => path.startsWith('/v2.0/networks/'))
        .length;
    const before = nets();
    await until(async () => expect([await runSchedules(), nets()]).toEqual(['idle', before - 1]));
  });

  test('is left as it is when its held operation is cancelled', async () => {
    const template = `${head}
resources:
  net: {type: OS::Neutron::Net}
  handle: {type: OS::Heat::WaitConditionHandle}
  wait: {type: OS::Heat::WaitCondition, properties: {handle: {get_resource: handle}, timeout: 600}}
`;
    const before = cloud.services.changes.length;
    await cloud.call('member', 'POST', '/stacks', {
      stack_name: 'held',
      template,
      disable_rollback: false,
    });
    await until(() => expect(cloud.services.changes.length).toBe(before + 1));
    await cloud.operations.restore.begin('command', 0);
    const { rows } = await cloud.operations.list(new URLSearchParams(), {
      projectId: undefined,
      held: true,
    });
    for (const { id } of rows) await cloud.operations.cancel(id);
    await cloud.operations.restore.finish();
    expect(await cloud.settled('held')).toMatchObject({
      stack_status: 'CREATE_FAILED',
      stack_status_reason: expect.stringContaining('after a restore'),
    });
    expect(cloud.services.changes).toHaveLength(before + 1);
  });

  test('lists the members of a group that are ready', async () => {
    const template = `${head}
resources:
  group:
    type: OS::Heat::AutoScalingGroup
    properties: {min_size: 1, max_size: 2, resource: {type: OS::Neutron::Net}}
  more:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: change_in_capacity, scaling_adjustment: 1}
outputs:
  size: {value: {get_attr: [group, current_size]}}
  names: {value: {get_attr: [group, outputs_list, name]}}
`;
    const hooks = { resources: { group: { '1': { hooks: 'post-create' } } } };
    await cloud.call('member', 'POST', '/stacks', {
      stack_name: 'ready',
      template,
      environment: { resource_registry: hooks },
    });
    await cloud.settled('ready');
    const path = await own('ready');
    const listed = async () => {
      const { stack } = (await cloud.call('member', 'GET', path)).body;
      const [size, names] = stack.outputs.map((one: { output_value: unknown }) => one.output_value);
      return [size, names.length];
    };
    expect(await listed()).toEqual([1, 1]);
    await cloud.call('member', 'POST', `${path}/resources/more/signal`, {});
    const group = (await cloud.call('member', 'GET', `${path}/resources/group`)).body.resource;
    const within = new URL(group.links.find((one: { rel: string }) => one.rel === 'nested').href)
      .pathname;
    const newest = async () =>
      (await cloud.call('member', 'GET', `${within}/events`)).body.events.at(-1);
    await until(async () =>
      expect((await newest()).resource_status_reason).toContain('paused until Hook post-create'),
    );
    expect(await listed()).toEqual([2, 1]);
    const clear = { unset_hook: 'post-create' };
    expect((await cloud.call('member', 'POST', `${within}/resources/1/signal`, clear)).status).toBe(
      200,
    );
    await until(async () => expect(await listed()).toEqual([2, 2]));
  });

  test('replays a scaling group on past load', async () => {
    const template = `${head}
parameters: {threshold: {type: number, default: 80}}
resources:
  group:
    type: OS::Heat::AutoScalingGroup
    properties: {min_size: 1, max_size: 4, resource: {type: OS::Neutron::Net}}
  double:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: percent_change_in_capacity, scaling_adjustment: 100, cooldown: 120}
  halve:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: percent_change_in_capacity, scaling_adjustment: -50, cooldown: 120}
  busy:
    type: OS::Aodh::GnocchiAggregationByResourcesAlarm
    properties: {resource_type: instance, metric: cpu_util, query: '{"=": {"server_group": "web"}}', aggregation_method: mean, granularity: 60, evaluation_periods: 2, comparison_operator: gt, threshold: {get_param: threshold}, alarm_actions: [{get_attr: [double, alarm_url]}]}
  idle:
    type: OS::Aodh::GnocchiAggregationByResourcesAlarm
    properties: {resource_type: instance, metric: cpu_util, query: '{"=": {"server_group": "web"}}', aggregation_method: mean, granularity: 60, evaluation_periods: 2, comparison_operator: lt, threshold: 25, alarm_actions: [{get_attr: [halve, alarm_url]}]}
`;
    await create('played', template);
    await cloud.settled('played');
    // An hour with one member, whose load from minute 10 to minute 40 needs 2.5 members.
    const firstMs = Math.floor(Date.now() / 1_000) * 1_000 - 7_200_000;
    cloud.services.load = Array.from({ length: 60 }, (_, minute) => ({
      atUs: (firstMs + minute * 60_000) * 1_000,
      count: 1,
      sum: minute >= 10 && minute < 40 ? 230 : 40,
    }));
    const path = `${await own('played')}/resources`;
    const play = async (group: string, more: object) =>
      await cloud.call('member', 'POST', `${path}/${group}/replay`, { days: 1, ...more });
    const { replay } = (await play('group', {})).body;
    // The group doubles two minutes after the load rises, and halves two minutes after it falls.
    const seen = replay.changes.map((one: { at: string; from: number; to: number }) => [
      ...[(Date.parse(one.at) - firstMs) / 60_000, one.from, one.to],
    ]);
    expect(seen).toEqual([
      [12, 1, 2],
      [14, 2, 4],
      [42, 4, 2],
      [44, 2, 1],
    ]);
    expect(replay).toMatchObject({ was_member_hours: 1, cost: { currency: 'EUR', was: 0.1 } });
    const calm = (await play('group', { parameters: { threshold: 120 } })).body.replay;
    expect([calm.changes, calm.member_hours]).toEqual([[], 24]);
    const often = template.replace('cooldown: 120', 'schedule: {start: "* * * * * *"}');
    const refused = await play('group', { days: 30, template: often });
    expect(refused.body.error.message).toContain('too often');
    const never = template.replace('cooldown: 120', 'schedule: {start: 0 0 30 2 *}');
    await cloud.call('member', 'PUT', await own('played'), { template: never });
    expect((await cloud.settled('played')).stack_status_reason).toContain('date does not exist');
    expect((await play('busy', {})).status).toBe(400);
    expect((await play('none', {})).status).toBe(404);
  });

  test('can be created from a CloudFormation template', async () => {
    const template = {
      AWSTemplateFormatVersion: '2010-09-09',
      Parameters: { Size: { Type: 'String', Default: 'b', AllowedValues: ['a', 'b'] } },
      Mappings: { Flavors: { b: { Name: 'small' } } },
      Conditions: { Waits: { 'Fn::Equals': [{ Ref: 'Size' }, 'b'] } },
      Resources: {
        Handle: { Type: 'AWS::CloudFormation::WaitConditionHandle' },
        Web: {
          Type: 'AWS::EC2::Instance',
          Properties: {
            ImageId: 'blank',
            InstanceType: { 'Fn::FindInMap': ['Flavors', { Ref: 'Size' }, 'Name'] },
            UserData: { 'Fn::Base64': { 'Fn::Join': ['', ['tell ', { Ref: 'Handle' }]] } },
          },
        },
        Ready: {
          Type: 'AWS::CloudFormation::WaitCondition',
          Condition: 'Waits',
          DependsOn: 'Web',
          Properties: { Handle: { Ref: 'Handle' }, Timeout: '60' },
        },
      },
      Outputs: { Data: { Value: { 'Fn::GetAtt': ['Ready', 'Data'] } } },
    };
    await cloud.call('member', 'POST', '/stacks', { stack_name: 'cfn', template });
    const web = async () =>
      [...cloud.services.resources.values()].find(({ user_data: data }) =>
        Buffer.from(String(data), 'base64').toString().includes('tell http'),
      );
    await until(async () =>
      expect(await web()).toMatchObject({ flavorRef: 'small', imageRef: 'blank' }),
    );
    const userData = Buffer.from(String((await web())?.user_data), 'base64').toString();
    const [, name = ''] = /tell http\S+\/(\S+)/.exec(userData) ?? [];
    const guest = { serverId: 's', projectId: 'p', name };
    await cloud.takeSignal({
      ...guest,
      body: '{"Status": "SUCCESS", "UniqueId": "one", "Data": "done"}',
    });
    const created = await cloud.settled('cfn');
    expect([created.stack_status, created.outputs[0].output_value]).toEqual([
      'CREATE_COMPLETE',
      '{"one": "done"}',
    ]);
    const shown = await cloud.call('member', 'GET', `${await own('cfn')}/template`);
    expect(shown.body).toEqual(template);
  });
});
