/** A server that commits to PostgreSQL twice a second, tracked across hosts and restarts. */

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ifThere } from '#common';
import { until } from '#common/testing/until';
import { files } from '../../../compute-hooks/drivers/qemu/arguments.ts';
import { checkDatabase } from '../../cluster/database/check-database.ts';
import { DatabaseFiles } from '../../cluster/database/database-guest.ts';
import { programPath } from '../../cluster/database/postgres-programs.ts';
import { runOk } from '../../support/cloud.ts';
import type { CloudApi } from './cloud-api.ts';
import { createServer, type GuestCloud, TestServer } from './test-server.ts';

export class DatabaseServer extends TestServer {
  /** By boot ID, in order: the entries that the database had at its start, and its last commit. */
  private readonly boots = new Map<string, { found: number; committed: number }>();

  static async start(cloud: GuestCloud, networkId: string): Promise<DatabaseServer> {
    const { api, machines } = cloud;
    fs.chmodSync(machines.folder, 0o711);
    const disks = new DatabaseFiles(join(machines.folder, 'database'));
    const volumes = [];
    for (const name of ['programs', 'database']) {
      const uuid = await upload(api, disks.path(`${name}.raw`));
      volumes.push({
        uuid,
        source_type: 'image',
        destination_type: 'volume',
        volume_size: 1,
        boot_index: -1,
      });
    }
    const script = fs.readFileSync(join(import.meta.dirname, 'ledger-user-data'), 'utf8');
    const id = await createServer(api, {
      name: 'database',
      networks: [{ uuid: networkId }],
      block_device_mapping_v2: volumes,
      user_data: btoa(script.replace('PROGRAMS', dirname(programPath('postgres')))),
    });
    const server = new DatabaseServer(cloud, id);
    // A machine may lose its console log at any time.
    setInterval(() => server.readConsoles(), 200).unref();
    await server.reaches('ACTIVE');
    await server.commitsMore();
    return server;
  }

  get bootCount(): number {
    return this.boots.size;
  }

  /** Fails if any boot lacked a commit that an earlier boot acknowledged. */
  get committed(): number {
    this.readConsoles();
    let highest = 0;
    for (const { found, committed } of this.boots.values()) {
      if (found < highest)
        throw new Error(`commit ${highest} was acknowledged, but a restart found ${found} entries`);
      highest = committed;
    }
    return highest;
  }

  async commitsMore(count = 3): Promise<void> {
    const target = this.committed + count;
    await until(
      async () => this.committed,
      (now) => now >= target,
      { timeoutMs: 300_000 },
    );
  }

  /** Shuts the server down for good, and checks its file system, pages, indexes and ledger. */
  async verify(): Promise<void> {
    const { api, machines } = this.cloud;
    await this.act({ 'os-stop': null });
    await this.reaches('SHUTOFF');
    type Attached = { volumeAttachments: { device: string; volumeId: string }[] };
    const path = `${this.path}/os-volume_attachments`;
    const list = async () => (await api.call<Attached>('GET', path)).volumeAttachments;
    const volume = (await list()).find(({ device }) => device === '/dev/vdc')?.volumeId ?? '';
    await api.call('DELETE', `${path}/${volume}`);
    await until(list, (left) => left.length === 1);
    const printed = await machines
      .get(await this.host())
      .pileus(['volume', 'show', volume, '--json']);
    const [uri = printed] = /nbd\+unix:[^"]+/.exec(printed) ?? [];
    const faults = await checkDatabase(machines.folder, uri, this.committed);
    if (faults.length > 0) throw new Error(faults.join('\n'));
  }

  private readConsoles(): void {
    for (const { data } of this.cloud.machines.all) {
      const path = join(data, 'guests', this.id, files.console);
      const text = ifThere(() => fs.readFileSync(path, 'latin1')) ?? '';
      for (const [, id = '', number] of text.matchAll(/ledger (\w{8}) \w+ (\d+)\./g)) {
        const boot = this.boots.get(id) ?? { found: Number(number), committed: 0 };
        boot.committed = Math.max(boot.committed, Number(number));
        this.boots.set(id, boot);
      }
    }
  }
}

async function upload(api: CloudApi, raw: string): Promise<string> {
  await runOk('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', raw, `${raw}.qcow2`]);
  const image = { name: 'ledger', disk_format: 'qcow2', container_format: 'bare' };
  const { id } = await api.call<{ id: string }>('POST', '/image/v2/images', image);
  await api.call('PUT', `/image/v2/images/${id}/file`, fs.readFileSync(`${raw}.qcow2`));
  return id;
}
