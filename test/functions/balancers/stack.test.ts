/** The load balancer types that Heat's own tests leave out, and a scaling group that shrinks. */
// @covers cloud/balancer cloud/network/balancing
// @needs root networks balancers bubblewrap

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import type { ServiceResponse } from '../../../core/api/testing/service-cloud.ts';
import { TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';

const member = `heat_template_version: 2018-08-31
parameters: {pool: {type: string}, net: {type: string}}
resources:
  port: {type: OS::Neutron::Port, properties: {network: {get_param: net}}}
  member:
    type: OS::Octavia::PoolMember
    properties: {pool: {get_param: pool}, address: {get_attr: [port, fixed_ips, 0, ip_address]}, protocol_port: 80, tags: [web]}`;

test('a stack creates, changes and deletes load balancers', async () => {
  const cloud = await TestCloud.start(
    'balancer-stack',
    JSON.stringify({
      image: { guest: false },
      compute: { hypervisor: 'fake' },
      cloud: { partPower: 6 },
    }),
  );
  onTestFinished(() => cloud.remove());
  const client = new ProjectClient(cloud);
  const call = async (
    ...request: Parameters<ProjectClient['call']>
  ): Promise<ServiceResponse['body']> => Object.values(await client.call(...request))[0];
  const read = (path: string) => call('GET', `/load-balancer/v2/lbaas/${path}`);
  const { projects } = await client.call<ServiceResponse['body']>('GET', '/v3/projects?name=admin');
  const stacks = `/orchestration/v1/${projects[0].id}/stacks`;
  const definition = {
    template: fs.readFileSync(join(import.meta.dirname, 'stack.yaml'), 'utf8'),
    files: { 'member.yaml': member },
  };
  const stack = `${stacks}/web/${(await call('POST', stacks, { stack_name: 'web', ...definition })).id}`;
  const completes = async (action: string): Promise<void> => {
    const shown = await until(
      () => call('GET', stack),
      (one) => !one.stack_status.endsWith('PROGRESS'),
    );
    expect(shown.stack_status, shown.stack_status_reason).toBe(`${action}_COMPLETE`);
  };
  await completes('CREATE');
  const [[pool], [policy]] = [await read('pools?name=web'), await read('l7policies')];
  expect(await read(`pools/${pool.id}/members?tags=web`)).toHaveLength(2);
  expect(await read('quotas')).toMatchObject([{ pool: 7 }]);

  await call('PUT', stack, { ...definition, parameters: { size: 1, path: '/new' } });
  await completes('UPDATE');
  expect(await read(`pools/${pool.id}/members`)).toHaveLength(1);
  expect(await read(`l7policies/${policy.id}/rules`)).toMatchObject([{ value: '/new' }]);
  expect(await read('healthmonitors')).toMatchObject([{ url_path: '/new' }]);

  await call('DELETE', stack);
  await completes('DELETE');
  for (const path of ['loadbalancers', 'flavorprofiles', 'quotas'])
    expect(await read(path)).toEqual([]);
  const { usage } = await client.call<ServiceResponse['body']>(
    'GET',
    '/control/v1/usage?kind=load-balancer',
  );
  expect(usage).toContainEqual(expect.objectContaining({ facts: { listeners: 1, proxied: true } }));
  expect(usage).not.toContainEqual(expect.objectContaining({ to: null }));
});
