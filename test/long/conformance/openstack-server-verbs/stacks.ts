/** Commands for stacks with servers, networks and volumes. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { column } from '../../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

const template = `heat_template_version: 2021-04-16
description: all around a server
parameters:
  size: {type: number, default: 1}
resources:
  net: {type: OS::Neutron::Net}
  subnet: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: 10.77.0.0/24}}
  router: {type: OS::Neutron::Router, properties: {external_gateway_info: {network: public}}}
  way:
    type: OS::Neutron::RouterInterface
    properties: {router: {get_resource: router}, subnet: {get_resource: subnet}}
  port: {type: OS::Neutron::Port, properties: {network: {get_resource: net}}}
  server:
    type: OS::Nova::Server
    properties: {image: blank, flavor: small, networks: [{port: {get_resource: port}}]}
  disk: {type: OS::Cinder::Volume, properties: {size: {get_param: size}}}
  attached:
    type: OS::Cinder::VolumeAttachment
    properties: {instance_uuid: {get_resource: server}, volume_id: {get_resource: disk}}
  address:
    type: OS::Neutron::FloatingIP
    properties: {floating_network: public, port_id: {get_resource: port}}
  handle: {type: OS::Heat::WaitConditionHandle}
outputs:
  address: {description: from outside, value: {get_attr: [address, floating_ip_address]}}
  size: {value: {get_attr: [disk, size]}}
`;

export function stackVerbs(of: GetClients): void {
  it('stack', { timeout: 300_000 }, async () => {
    const { admin, cloud } = of();
    const file = join(cloud.data, '..', 'stack.yaml');
    fs.writeFileSync(file, template);
    const validated = await admin.json(`orchestration template validate -t ${file}`);
    expect(validated.Parameters.size).toMatchObject({ Type: 'Number', Default: 1 });
    expect(await admin.ok(`stack create -t ${file} --dry-run all`)).toContain('OS::Cinder::Volume');
    await admin.run(`stack create -t ${file} --tags a,b --wait --poll 1 all`);
    expect(await admin.json('stack show all')).toMatchObject({
      stack_status: 'CREATE_COMPLETE',
      description: 'all around a server',
      tags: ['a', 'b'],
      parameters: { 'OS::stack_name': 'all', size: '1' },
    });
    expect(column(await admin.json('stack list'), 'Stack Name')).toEqual(['all']);
    const shown = await admin.json('stack output show all address');
    expect(column(await admin.json('floating ip list'), 'Floating IP Address')).toContain(
      shown.output_value,
    );
    expect(column(await admin.json('stack output list all'), 'output_key')).toEqual([
      'address',
      'size',
    ]);

    const planned = await admin.json(`stack update -t ${file} --parameter size=2 --dry-run all`);
    expect(column(JSON.parse(planned.updated), 'resource_name')).toEqual(['disk']);
    await admin.ok('stack update --existing --parameter size=2 all');
    await admin.until('stack show all', { stack_status: 'UPDATE_COMPLETE' });
    expect((await admin.json('stack output show all size')).output_value).toBe('2');
    const volumes = await admin.json('volume list');
    expect(volumes.find((one: { Name: string }) => one.Name.startsWith('all-disk-'))).toMatchObject(
      { Size: 2, Status: 'in-use' },
    );
  });

  it('stack resource, event', async () => {
    const { admin } = of();
    const resources = await admin.json('stack resource list all');
    expect(new Set(column(resources, 'resource_status'))).toEqual(
      new Set(['CREATE_COMPLETE', 'UPDATE_COMPLETE']),
    );
    const server = await admin.json('stack resource show all server');
    expect(server).toMatchObject({
      resource_type: 'OS::Nova::Server',
      attributes: { status: 'ACTIVE' },
    });
    expect(await admin.json('stack resource metadata all server')).toEqual({});
    await admin.ok('stack resource signal all handle');
    const events = await admin.json('stack event list all --resource disk');
    expect(column(events, 'resource_status')).toEqual([
      ...['CREATE_IN_PROGRESS', 'CREATE_COMPLETE', 'UPDATE_IN_PROGRESS', 'UPDATE_COMPLETE'],
    ]);
    expect(await admin.json(`stack event show all disk ${events[0].id}`)).toMatchObject({
      resource_name: 'disk',
    });
    expect((await admin.json('stack template show all')).resources.net.type).toBe(
      'OS::Neutron::Net',
    );
    expect((await admin.json('stack environment show all')).parameters).toEqual({ size: '2' });
    expect(await admin.refused('stack show nothing')).toContain('Stack not found: nothing');
  });

  it('stack delete', { timeout: 300_000 }, async () => {
    const { admin } = of();
    await admin.ok('stack delete --yes all');
    await admin.emptied('stack list');
    for (const kind of ['server', 'volume', 'network', 'router', 'port']) {
      const rows: { Name: string; Status?: string }[] = await admin.json(`${kind} list`);
      // This cloud uses soft deletion.
      const left = rows.filter(
        ({ Name, Status }) => Name.startsWith('all-') && Status !== 'SOFT_DELETED',
      );
      expect(left).toEqual([]);
    }
  });

  it('stack suspend, resume, check, cancel, export, abandon, failures', {
    timeout: 300_000,
  }, async () => {
    const { admin, cloud } = of();
    const file = join(cloud.data, '..', 'small.yaml');
    const small = (properties: string) =>
      `heat_template_version: rocky\nresources: {one: {type: OS::Heat::TestResource, properties: {${properties}}}}\n`;
    fs.writeFileSync(file, small('value: a'));
    await admin.ok(`stack create -t ${file} small`);
    await admin.until('stack show small', { stack_status: 'CREATE_COMPLETE' });
    for (const action of ['suspend', 'resume', 'check']) {
      await admin.ok(`stack ${action} small`);
      await admin.until('stack show small', { stack_status: `${action.toUpperCase()}_COMPLETE` });
    }
    await admin.ok('stack resource mark unhealthy small one broken');
    expect(column(await admin.json('stack resource list small'), 'resource_status')).toEqual([
      'CHECK_FAILED',
    ]);
    fs.writeFileSync(file, small('value: b, fail: true'));
    await admin.ok(`stack update -t ${file} small`);
    const failed = await admin.until('stack show small', { stack_status: 'UPDATE_FAILED' });
    expect(failed.stack_status_reason).toContain('resources.one: Test Resource failed one');
    expect(await admin.ok('stack failures list small')).toContain(
      'resources.one: Test Resource failed one',
    );
    fs.writeFileSync(file, small('value: c, action_wait_secs: {create: 3600}'));
    await admin.ok(`stack update -t ${file} small`);
    await admin.ok('stack cancel --no-rollback small');
    await admin.until('stack show small', { stack_status: 'UPDATE_FAILED' });
    expect(JSON.parse(await admin.ok('stack export small')).resources.one.type).toBe(
      'OS::Heat::TestResource',
    );
    expect(await admin.json('stack file list small')).toEqual({ files: {} });
    expect(JSON.parse(await admin.ok('stack abandon small')).name).toBe('small');
    expect(await admin.json('stack list')).toEqual([]);
  });

  it('orchestration, software config', async () => {
    const { admin, cloud } = of();
    expect(await admin.json('orchestration build info')).toHaveProperty('engine');
    expect(await admin.json('orchestration service list')).toEqual([]);
    const types = await admin.json('orchestration resource type list');
    expect(column(types, 'Resource Type')).toContain('OS::Nova::Server');
    const type = await admin.json('orchestration resource type show OS::Neutron::Net');
    expect(type.properties.name.type).toBe('string');
    const versions = await admin.json('orchestration template version list');
    expect(column(versions, 'Version')).toContain('heat_template_version.2021-04-16');
    const functions = await admin.json(
      'orchestration template function list heat_template_version.ocata',
    );
    expect(column(functions, 'Functions')).toContain('str_replace_strict');
    const script = join(cloud.data, '..', 'script.sh');
    fs.writeFileSync(script, '#!/bin/sh\n');
    const { id } = await admin.json(`software config create --config-file ${script} setup`);
    expect(await admin.json(`software config show ${id}`)).toMatchObject({
      name: 'setup',
      config: '#!/bin/sh\n',
    });
    expect(column(await admin.json('software config list'), 'id')).toEqual([id]);
    await admin.ok(`software config delete ${id}`);
    expect(await admin.json('software config list')).toEqual([]);
  });

  it('stack snapshot, adopt, hook', { timeout: 300_000 }, async () => {
    const { admin, cloud } = of();
    const file = (name: string, text: string) => {
      const path = join(cloud.data, '..', name);
      fs.writeFileSync(path, text);
      return path;
    };
    const small = (size: number) =>
      `heat_template_version: rocky\nresources: {disk: {type: OS::Cinder::Volume, properties: {size: ${size}}}}\n`;
    const [first, second] = [file('first.yaml', small(1)), file('second.yaml', small(2))];
    await admin.ok(`stack create -t ${first} --wait --poll 1 kept`);
    await admin.ok('stack snapshot create --name before kept');
    await admin.until('stack show kept', { stack_status: 'SNAPSHOT_COMPLETE' });
    const [taken, ...others] = await admin.json('stack snapshot list kept');
    expect([taken, others]).toMatchObject([{ name: 'before', status: 'COMPLETE' }, []]);
    expect(await admin.ok(`stack snapshot show kept ${taken.id}`)).toContain('backup_id');
    expect(await admin.json('volume backup list')).toHaveLength(1);
    await admin.ok(`stack update -t ${second} kept`);
    await admin.until('stack show kept', { stack_status: 'UPDATE_COMPLETE' });
    await admin.ok(`stack snapshot restore kept ${taken.id}`);
    await admin.until('stack show kept', { stack_status: 'RESTORE_COMPLETE' });
    // Other tests have volumes, too.
    const sizes = async () => {
      const all: { Name: string; Size: number }[] = await admin.json('volume list');
      return all.filter(({ Name }) => Name.startsWith('kept-')).map(({ Size }) => Size);
    };
    expect(await sizes()).toEqual([1]);
    await admin.ok(`stack snapshot delete --yes kept ${taken.id}`);
    await admin.emptied('volume backup list');
    const data = file('kept.json', await admin.ok('stack abandon kept'));
    await admin.ok(`stack adopt --adopt-file ${data} found`);
    await admin.until('stack show found', { stack_status: 'ADOPT_COMPLETE' });
    const hooks = file(
      'hooks.yaml',
      'resource_registry: {resources: {disk: {hooks: pre-update}}}\n',
    );
    await admin.ok(`stack update -t ${second} -e ${hooks} found`);
    await until(async () =>
      expect(await admin.ok('stack hook poll found -f json')).toContain('"disk"'),
    );
    await admin.ok('stack hook clear --pre-update found disk');
    await admin.until('stack show found', { stack_status: 'UPDATE_COMPLETE' });
    await admin.ok('stack delete --yes found');
    await until(async () => expect(await sizes()).toEqual([]));
  });

  it('software deployment', async () => {
    const { admin, cloud } = of();
    const script = join(cloud.data, '..', 'setup.sh');
    fs.writeFileSync(script, '#!/bin/sh\n');
    const { id } = await admin.json(`software config create --config-file ${script} setup`);
    const server = '11111111-2222-4333-8444-555555555555';
    const created = await admin.json(
      `software deployment create --config ${id} --server ${server} --signal-transport NO_SIGNAL one`,
    );
    expect(column(await admin.json('software deployment list'), 'id')).toEqual([created.id]);
    expect(await admin.json(`software deployment show ${created.id}`)).toMatchObject({
      server_id: server,
    });
    const metadata = await admin.ok(`software deployment metadata show ${server}`);
    expect(metadata).toContain('deploy_server_id');
    await admin.ok(`software deployment output show --all ${created.id}`);
    await admin.ok(`software deployment delete ${created.id}`);
    expect(await admin.json('software deployment list')).toEqual([]);
  });

  it('no stack command is left untested', async () => {
    const { admin } = of();
    const left = await admin.uncalled('openstack.orchestration.v1');
    expect(left.filter((verb) => !verb.includes(' -'))).toEqual([]);
  });
}
