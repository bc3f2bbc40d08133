/**
 * Virtual machines on an ESXi host. At the first start their disks are copied to a datastore. Each
 * NIC takes a port group of its own, whose VLAN this machine bridges into the server's port.
 */

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { request } from 'undici';
import { Failure, ifThere, messageOf, openClient } from '#common';
import { withoutBlankLines } from '#common/input/secrets';
import { runTool } from '#common/system/tools';
import { decodeText } from '#common/text';
import type { GuestPower, GuestSpec } from '../driver.ts';
import { guestsIn } from '../qemu/processes.ts';
import { esxDomain, inBootOrder } from './domain-xml.ts';
import { Libvirt, type LibvirtOptions } from './libvirt.ts';

interface EsxOptions extends LibvirtOptions {
  readonly esxPasswordFile: string;
  readonly esxDatastore: string;
  /** `GROUP:INTERFACE,…` */
  readonly esxPortGroups: readonly { readonly name: string; readonly device: string }[];
}

interface PortGroupBridge {
  readonly group: string;
  readonly device: string;
  readonly bridge: string;
}

export class EsxLibvirt extends Libvirt<EsxOptions> {
  /** Starting a machine that was suspended in ESXi resumes it. */
  protected powerOf(state: string | undefined): GuestPower {
    return state === 'running' ? 'running' : 'off';
  }

  /** Invariant: a machine is defined only with complete disks, which are never rewritten. */
  protected async boot(spec: GuestSpec, signal: AbortSignal): Promise<void> {
    const { id } = spec;
    if (!(await this.states()).has(id)) {
      if (fs.existsSync(this.path(id, 'defined')))
        throw new Failure(
          'conflict',
          'guest-failed',
          `The virtual machine ${id} is no longer registered in ESXi. Register it again, or rebuild the server`,
        );
      const portGroups = this.takePortGroups(spec).map(({ group }) => group);
      const disks = await this.copyDisks(spec, signal);
      await this.virsh('define', this.writeXml(id, esxDomain(spec, { disks, portGroups })));
    }
    fs.writeFileSync(this.path(id, 'defined'), '', { flush: true });
    await this.maintain(id);
    await this.virsh('start', id);
  }

  private async copyDisks({ id, disks }: GuestSpec, signal: AbortSignal): Promise<string[]> {
    const { esxDatastore } = this.options;
    const file = this.disksOf(id).fileOf('source');
    await this.deleteDisks(id);
    await this.release(id);
    const names: string[] = [];
    for (const [at, disk] of inBootOrder(disks).entries()) {
      await file.open(disk);
      try {
        const size = Number(await runTool(['stat', '--format=%s', file.path]));
        const name = `${id}/disk${at}`;
        fs.writeFileSync(this.path(id, `disk${at}.vmdk`), '');
        await this.virsh(
          'vol-create-as',
          esxDatastore,
          `${name}.vmdk`,
          String(size),
          '--format=vmdk',
          '--allocation=0',
        );
        const { stdout: body } = spawn('cat', [file.path], { stdio: ['ignore', 'pipe', 'ignore'] });
        await this.datastore('PUT', `${name}-flat.vmdk`, { body, size, signal });
        names.push(`[${esxDatastore}] ${name}.vmdk`);
      } finally {
        await this.release(id);
      }
    }
    return names;
  }

  protected override async discard(id: string): Promise<void> {
    if ((await this.states()).has(id)) await this.virsh('undefine', id);
    if (await this.deleteDisks(id)) await this.datastore('DELETE', `${id}/${id}.vmx`);
  }

  /** An empty local file marks each disk that may exist. Returns whether there were any. */
  private async deleteDisks(id: string): Promise<boolean> {
    const names = fs.globSync('*.vmdk', { cwd: this.path(id) });
    for (const name of names)
      if (await this.datastore('HEAD', `${id}/${name}`))
        await this.virsh('vol-delete', `--pool=${this.options.esxDatastore}`, `${id}/${name}`);
    return names.length > 0;
  }

  /** The bridges are recreated after this machine restarts. */
  protected async maintain(id: string): Promise<void> {
    for (const { device, bridge } of this.linksOf(id)) {
      const members = ifThere(() => fs.readdirSync(`/sys/class/net/${bridge}/brif`));
      if (members?.includes(device) === false)
        await runTool(['ip', 'link', 'set', 'dev', device, 'master', bridge, 'up']);
    }
  }

  private linksOf(id: string): PortGroupBridge[] {
    return JSON.parse(
      ifThere(() => fs.readFileSync(this.path(id, 'links.json'), 'utf8')) || '[]',
    ) as PortGroupBridge[];
  }

  private takePortGroups({ id, ports }: GuestSpec): PortGroupBridge[] {
    const { folder, esxPortGroups } = this.options;
    const taken = guestsIn(folder).flatMap((other) => (other === id ? [] : this.linksOf(other)));
    const free = esxPortGroups.filter(({ name }) => !taken.some(({ group }) => group === name));
    const links = ports.map(({ tap: bridge }, at) => {
      const { name: group, device } = free[at] ?? {};
      if (group && device) return { group, device, bridge };
      throw new Failure(
        'conflict',
        'guest-failed',
        'The ESXi host has no free port group. Add one to compute.esxPortGroups',
      );
    });
    fs.writeFileSync(this.path(id, 'links.json'), JSON.stringify(links), { flush: true });
    return links;
  }

  private password(): string {
    const path = this.options.esxPasswordFile;
    const text = ifThere(() => decodeText(fs.readFileSync(path), path)) ?? '';
    const [password] = withoutBlankLines(text).split(/[\r\n]/);
    if (password) return password;
    throw new Failure(
      'unreachable',
      'no-hypervisor',
      'The password file for ESXi is missing or empty. Correct compute.esxPasswordFile',
    );
  }

  protected override environment(): Record<string, string> {
    const path = join(this.options.folder, 'auth.conf');
    const text = `[credentials-esx]\npassword=${this.password().replaceAll('\\', '\\\\')}\n[auth-esx-default]\ncredentials=esx\n`;
    if (ifThere(() => fs.readFileSync(path, 'utf8')) !== text)
      fs.writeFileSync(path, text, { mode: 0o600 });
    return { LIBVIRT_AUTH_FILE: path };
  }

  /** Uses ESXi's HTTP file service, as libvirt cannot upload. Returns whether the file exists. */
  private async datastore(
    method: 'HEAD' | 'PUT' | 'DELETE',
    path: string,
    upload?: { body: Readable; size: number; signal: AbortSignal },
  ): Promise<boolean> {
    const { host, username, searchParams } = new URL(this.options.uri);
    const query = `dcPath=ha-datacenter&dsName=${encodeURIComponent(this.options.esxDatastore)}`;
    const credentials = Buffer.from(`${decodeURIComponent(username)}:${this.password()}`).toString(
      'base64',
    );
    const origin = `${searchParams.get('transport') ?? 'https'}://${host}`;
    const connect = { rejectUnauthorized: searchParams.get('no_verify') !== '1' };
    const dispatcher = await openClient(origin, { isDirect: true, connect });
    try {
      const { statusCode, body } = await request(`${origin}/folder/${path}?${query}`, {
        method,
        dispatcher,
        headers: {
          authorization: `Basic ${credentials}`,
          ...(upload && { 'content-length': String(upload.size) }),
        },
        ...(upload && { body: upload.body, signal: upload.signal }),
      });
      await body.dump();
      if (statusCode < 300 || (statusCode === 404 && method !== 'PUT')) return statusCode < 300;
      throw new Error(`status ${statusCode}`);
    } catch (error) {
      throw new Failure(
        'unreachable',
        'datastore-failed',
        `${method} ${path} on the ESXi datastore failed: ${messageOf(error)}. Check the datastore and its free space`,
      );
    } finally {
      await dispatcher.destroy();
    }
  }
}
