/** `openstack alarm …`: threshold alarms, event alarms and their actions. */

import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

const seconds = 5;

/** Covers the last minute and the next ten, so that every evaluation finds a measure. */
function measures(value: number): string {
  const now = Math.floor(Date.now() / 1_000);
  return Array.from({ length: 132 }, (_, at) => {
    const time = new Date((now - 60 + at * seconds) * 1_000).toISOString().slice(0, 19);
    return `-m ${time}@${value}`;
  }).join(' ');
}

interface Notification {
  readonly current: string;
  readonly alarm_name: string;
}

async function listen(notifications: Notification[]) {
  const listener = createServer(async (request, response) => {
    const parts: Buffer[] = [];
    for await (const part of request) parts.push(part as Buffer);
    notifications.push(JSON.parse(Buffer.concat(parts).toString()));
    response.end();
  });
  await new Promise<void>((resolve) => listener.listen(0, '127.0.0.1', resolve));
  const { port } = listener.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, close: () => listener.close() };
}

const comparison = '--comparison-operator gt --threshold 80 --evaluation-periods 2';
const threshold = `${comparison} --aggregation-method mean --granularity ${seconds}`;

const growing = `heat_template_version: 2021-04-16
resources:
  group:
    type: OS::Heat::AutoScalingGroup
    properties: {min_size: 1, max_size: 3, resource: {type: OS::Heat::RandomString}}
  more:
    type: OS::Heat::ScalingPolicy
    properties:
      auto_scaling_group_id: {get_resource: group}
      adjustment_type: change_in_capacity
      scaling_adjustment: 1
      cooldown: 3600
  hot:
    type: OS::Aodh::GnocchiAggregationByResourcesAlarm
    properties:
      resource_type: generic
      metric: heat
      query: '{"=": {"original_resource_id": "oven"}}'
      aggregation_method: mean
      granularity: ${seconds}
      evaluation_periods: 1
      comparison_operator: gt
      threshold: 80
      repeat_actions: false
      alarm_actions: [{get_attr: [more, alarm_url]}]
outputs:
  size: {value: {get_attr: [group, current_size]}}
`;

/** Options common to all alarm types. */
const named =
  '--description Ofen --state ok --enabled False --repeat-actions True ' +
  '--time-constraint "name=night;start=0 23 * * *;duration=60;timezone=Europe/Ljubljana" ' +
  '--alarm-action http://a.example --ok-action http://a.example --insufficient-data-action http://a.example';

export function alarmVerbs(of: GetClients): void {
  it('alarm create, show, state and history, and its actions are called', async () => {
    const { admin } = of();
    const policy = 'metric archive-policy create quick -b 0 -m mean';
    await admin.ok(`${policy} -d granularity:${seconds}s,points:1000`);
    const { id } = await admin.json('metric resource create -t generic -n heat:quick oven');
    await admin.ok(`metric measures add ${measures(90)} -r oven heat`);
    const notifications: Notification[] = [];
    const hook = await listen(notifications);
    try {
      const create =
        `alarm create --name hot -t gnocchi_resources_threshold ${threshold} --metric heat ` +
        `--resource-type generic --resource-id ${id} --state ok --severity critical ` +
        '--description "zu heiß" --enabled True --repeat-actions False ' +
        '--time-constraint "name=always;start=* * * * *;duration=86400" ' +
        `--alarm-action ${hook.url} --ok-action ${hook.url} --insufficient-data-action ${hook.url}`;
      const hot = await admin.json(create);
      expect(hot).toMatchObject({ description: 'zu heiß', state: 'ok', threshold: 80 });
      await until(() => expect(notifications.length).toBeGreaterThan(0));
      expect(notifications[0]).toMatchObject({ current: 'alarm', alarm_name: 'hot' });
      expect(await admin.json('alarm state get --name hot')).toEqual({ state: 'alarm' });
      const steps = `alarm-history show ${hot.alarm_id}`;
      const [first, second] = await admin.json(`${steps} --sort timestamp:asc --limit 2`);
      expect([first.type, second.type]).toEqual(['creation', 'state transition']);
      // This client builds a wrong URL for a marker, and fails before it sends the request.
      expect(await admin.refused(`${steps} --marker ${first.event_id}`)).toContain('format');
      const search = `alarm-history search --query alarm_id="${hot.alarm_id}"`;
      expect(await admin.json(search)).toHaveLength(2);
    } finally {
      hook.close();
    }
  });

  it('Prometheus clients log in with an application credential', async () => {
    const { admin, cloud } = of();
    const { id, secret } = await admin.json('application credential create grafana');
    const request = (password: string) =>
      fetch(`${cloud.info.endpoints.api}/metric/prometheus/api/v1/query?query=max(heat)`, {
        headers: {
          Authorization: `Basic ${Buffer.from(`${id}:${password}`).toString('base64')}`,
        },
      });
    const { data } = (await (await request(secret)).json()) as { data: { result: unknown } };
    expect(data.result).toMatchObject([{ metric: {}, value: [expect.anything(), '90'] }]);
    expect((await request('wrong')).status).toBe(401);
    await admin.ok('application credential delete grafana');
    await until(async () => expect((await request(secret)).status).toBe(401));
  });

  it('a stack scales up when its alarm fires', async () => {
    const { admin, cloud } = of();
    await admin.ok(`metric measures add ${measures(90)} -r oven heat`);
    const path = join(cloud.data, '..', 'growing.yaml');
    writeFileSync(path, growing);
    await admin.ok(`stack create grow -t ${path} --wait`);
    const size = async () => (await admin.json('stack output show grow size')).output_value;
    await until(async () => expect(await size()).toBe(2));
    await admin.ok('stack delete grow --yes --wait');
    expect(column(await admin.json('alarm list'), 'name')).toEqual(['hot']);
  });

  it('alarm list, update, delete, quota', async () => {
    const { admin, member } = of();
    const [user, project] = await Promise.resolve(
      admin.ok('token issue -f value -c user_id -c project_id'),
    ).then((text) => text.split('\n').reverse());
    const owner = `--project-id ${project} --user-id ${user}`;
    const rule = { type: 'gnocchi_resources_threshold', metric: 'heat', threshold: 1 };
    const oven = { resource_id: 'oven', resource_type: 'generic', aggregation_method: 'mean' };
    const composite = JSON.stringify({ or: [{ ...rule, ...oven }] });
    await admin.ok(
      `alarm create --name any -t composite --composite-rule ${composite} --enabled False ${owner}`,
    );
    const started = `alarm create --name started -t event --event-type compute.instance.*`;
    const event = await admin.json(`${started} --query traits.name=web`);
    expect(event.query).toBe('traits.name = web');
    expect(await admin.json('alarm show --name started')).toMatchObject({
      state: 'insufficient data',
    });
    const list = 'alarm list --sort name:asc';
    expect(column(await admin.json(list), 'name')).toEqual(['any', 'hot', 'started']);
    expect(await admin.json(`${list} --limit 1`)).toMatchObject([{ name: 'any', enabled: false }]);
    const last = await admin.json(`${list} --marker ${(await admin.json(list))[1].alarm_id}`);
    expect(column(last, 'name')).toEqual(['started']);
    expect(column(await admin.json('alarm list --filter type=event'), 'name')).toEqual(['started']);
    const matches = await admin.json('alarm list --query severity=critical');
    expect(column(matches, 'name')).toEqual(['hot']);
    const changed = await admin.json('alarm update hot --threshold 95 --severity low');
    expect(changed).toMatchObject({ threshold: 95, severity: 'low', metric: 'heat' });
    const { resource_id } = changed;
    const all = await admin.json(
      `alarm update --name hot -t gnocchi_resources_threshold ${threshold} --metric heat ` +
        `--resource-type generic --resource-id ${resource_id} ${owner} ${named}`,
    );
    expect(all).toMatchObject({ description: 'Ofen', enabled: false, threshold: 80 });
    const other = 'alarm update started -t event --event-type volume.* --query traits.name=db';
    expect(await admin.json(other)).toMatchObject({ event_type: 'volume.*' });
    const both = `alarm update any --composite-rule ${composite.replace('or', 'and')}`;
    expect((await admin.json(both)).composite_rule).toContain('and');
    // The alarm types that predate Gnocchi, and the one for load balancers.
    const former = '-t threshold -m cpu --threshold 1 --period 60 --statistic avg';
    const health =
      '-t loadbalancer_member_health --stack-id s --pool-id p --autoscaling-group-id g';
    const odd = 'alarm create --name odd';
    expect(await admin.refused(`${odd} ${former}`)).toContain('should be one of');
    expect(await admin.refused(`${odd} ${health}`)).toContain('not implemented');
    // The client itself cannot convert an alarm to these types.
    expect(await admin.refused(`alarm update any ${former}`)).toContain('threshold_rule');
    expect(await admin.refused(`alarm update any ${health}`)).not.toBe('');

    expect(await member.json('alarm list')).toEqual([]);
    expect(await member.refused(`alarm show ${event.alarm_id}`)).toContain('not found');
    const set = 'alarm state set --name started --state ok';
    expect(await admin.json(set)).toEqual({ state: 'ok' });
    expect(await admin.json(`alarm quota set ${project} --alarm 3`)).toMatchObject({ alarms: 3 });
    expect(await admin.json(`alarm quota show --project ${project}`)).toMatchObject({ alarms: 3 });
    expect(await admin.refused('alarm create --name more -t event')).toContain('quota');
    expect(await admin.json('alarming capabilities list')).toHaveProperty('alarm_storage');
    for (const name of ['any', 'hot', 'started']) await admin.ok(`alarm delete --name ${name}`);
    expect(await admin.json('alarm list')).toEqual([]);
  });
}
