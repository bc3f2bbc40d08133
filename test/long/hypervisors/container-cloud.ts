/** A cloud for container tests, with a routed and an isolated network. */

import * as fs from 'node:fs';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import { TestCloud } from '../../support/cloud.ts';
import { ConsoleClient } from '../../support/console-client.ts';
import { ProjectClient } from '../../support/project-client.ts';

export const serversPath = '/compute/v2.1/servers';

interface Server {
  readonly status: string;
  readonly hostId: string;
  readonly fault?: { readonly message: string };
  readonly 'OS-EXT-STS:task_state': string | null;
}

export class ContainerCloud {
  readonly cloud: TestCloud;
  readonly api: ProjectClient;
  readonly networks = { public: '', routed: '', isolated: '' };

  private constructor(cloud: TestCloud) {
    this.cloud = cloud;
    this.api = new ProjectClient(cloud);
  }

  static async start({ hosts = 1, registries = '', guest = false, compute = {} } = {}) {
    const settings = {
      image: { guest, registries },
      cloud: { partPower: 6 },
      compute: { hosts, instancesPerProject: -1, coresPerProject: -1, cpuRatio: 64, ...compute },
      volume: { volumesPerProject: -1 },
    };
    return new ContainerCloud(await TestCloud.start('containers', JSON.stringify(settings)));
  }

  async prepare(): Promise<void> {
    const first = async (kind: string, name: string): Promise<string> => {
      const listing = await this.api.call<Record<string, { id: string }[]>>(
        'GET',
        `/network/v2.0/${kind.replace('_', '-')}?name=${name}`,
      );
      return listing[kind]?.[0]?.id ?? '';
    };
    this.networks.public = await first('networks', 'public');
    const router = await this.neutron('router', {
      external_gateway_info: { network_id: this.networks.public },
    });
    for (const [at, name] of (['routed', 'isolated'] as const).entries()) {
      this.networks[name] = (await this.neutron('network', { name })).id;
      const subnet = await this.neutron('subnet', {
        network_id: this.networks[name],
        ip_version: 4,
        cidr: `10.${at + 1}.0.0/24`,
      });
      if (name === 'routed')
        await this.api.call('PUT', `/network/v2.0/routers/${router.id}/add_router_interface`, {
          subnet_id: subnet.id,
        });
    }
    await this.neutron('security_group_rule', {
      security_group_id: await first('security_groups', 'default'),
      direction: 'ingress',
      protocol: 'tcp',
    });
    for (const disk of [1, 2])
      await this.api.call('POST', '/compute/v2.1/flavors', {
        flavor: { id: `c${disk}`, name: `c${disk}`, vcpus: 1, ram: 64 * disk, disk },
      });
  }

  async neutron<Kind extends string>(kind: Kind, values: object) {
    const path = `/network/v2.0/${kind.replaceAll('_', '-')}s`;
    return (
      await this.api.call<Record<Kind, { id: string; floating_ip_address?: string }>>(
        'POST',
        path,
        { [kind]: values },
      )
    )[kind];
  }

  /** `source` is a file or a URI. */
  async image(source: string, values: object = {}): Promise<string> {
    const { id } = await this.api.call<{ id: string }>('POST', '/image/v2/images', {
      disk_format: 'raw',
      container_format: 'docker',
      ...values,
    });
    const path = `/image/v2/images/${id}`;
    if (source.startsWith('/')) await this.api.call('PUT', `${path}/file`, fs.readFileSync(source));
    else
      await this.api.call('POST', `${path}/import`, {
        method: { name: 'web-download', uri: source },
      });
    const image = await until(
      () => this.api.call('GET', path),
      ({ status }) => status !== 'importing',
    );
    expect(image.status, String(image.os_glance_failed_reason)).toBe('active');
    return id;
  }

  /** Does not wait. */
  async request(imageRef: string, values: object = {}): Promise<string> {
    const server = {
      name: 'one',
      flavorRef: 'c1',
      imageRef,
      networks: [{ uuid: this.networks.isolated }],
      ...values,
    };
    return (await this.api.call<{ server: { id: string } }>('POST', serversPath, { server })).server
      .id;
  }

  async server(imageRef: string, values: object = {}): Promise<string> {
    const id = await this.request(imageRef, values);
    await this.reaches(id, 'ACTIVE');
    return id;
  }

  async reaches(id: string, status: string): Promise<Server> {
    const get = async () =>
      (await this.api.call<{ server: Server }>('GET', `${serversPath}/${id}`)).server;
    const server = await until(
      get,
      (now) => [status, 'ERROR'].includes(now.status) && now['OS-EXT-STS:task_state'] === null,
    );
    expect(server.status, server.fault?.message).toBe(status);
    return server;
  }

  async act(id: string, action: Record<string, unknown>, status = 'ACTIVE') {
    const answer = await this.api.call('POST', `${serversPath}/${id}/action`, action);
    await this.reaches(id, status);
    return answer;
  }

  async log(id: string): Promise<string> {
    return String(
      (await this.api.call('POST', `${serversPath}/${id}/action`, { 'os-getConsoleOutput': {} }))
        .output,
    );
  }

  /** Runs a command as root on the serial console of a system container. */
  async shell(id: string, command: string): Promise<string> {
    await until(async () => expect(await this.log(id)).toMatch(/# [^\n]*$/));
    const { remote_console } = await this.api.call<{ remote_console: { url: string } }>(
      'POST',
      `${serversPath}/${id}/remote-consoles`,
      { remote_console: { protocol: 'serial', type: 'serial' } },
    );
    const terminal = new ConsoleClient(remote_console.url);
    await until(() => expect(terminal.ready).toBe(true));
    terminal.write(`echo BEG''IN; ${command}; echo EN''D\n`);
    const output = await terminal.receive(/BEGIN.*END/s).finally(() => terminal.close());
    return output.slice('BEGIN'.length, -'END'.length).replaceAll('\r', '').trim();
  }

  /** A port on the routed network, and the URL of its floating IP. */
  async webPort(): Promise<{ readonly networks: object[]; readonly url: string }> {
    const { id } = await this.neutron('port', { network_id: this.networks.routed });
    const floating = await this.neutron('floatingip', {
      floating_network_id: this.networks.public,
      port_id: id,
    });
    return { networks: [{ port: id }], url: `http://${floating.floating_ip_address}/` };
  }

  async deleteServers(): Promise<void> {
    const list = async () =>
      (await this.api.call<{ servers: { id: string }[] }>('GET', serversPath)).servers;
    for (const { id } of await list()) await this.api.call('DELETE', `${serversPath}/${id}`);
    await until(async () => expect(await list()).toEqual([]));
  }
}
