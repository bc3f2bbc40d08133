/** Simulates a compromised compute host that uses its certificate for every service. */
import * as fs from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { parse } from 'yaml';
import type { TestCloud } from './cloud.ts';

const replyKinds = { ack: 1, info: 3 } as const;

export class HostImpostor {
  private readonly tls: ConnectionOptions;

  constructor(cloud: TestCloud, name: string) {
    const folder = join(cloud.data, 'hosts', name);
    const config = parse(fs.readFileSync(join(folder, 'compute.yaml'), 'utf8')) as {
      readonly controller: { readonly host: string; readonly port: number };
    };
    const secret = (file: string) => fs.readFileSync(join(folder, 'secrets', file), 'utf8');
    this.tls = {
      ...config.controller,
      ca: secret('authority.pem'),
      cert: secret('host.pem'),
      key: secret('host.key'),
      checkServerIdentity: () => undefined,
    };
  }

  private connect(protocol: string): Promise<TLSSocket> {
    return new Promise((resolve, reject) => {
      const socket = connect({ ...this.tls, ALPNProtocols: [protocol] }, () => resolve(socket));
      socket.once('error', reject);
    });
  }

  /** Returns whether the NBD export can be opened. */
  async opens(exportName: string): Promise<boolean> {
    const socket = await this.connect('pileus-nbd/1');
    try {
      const read = reader(socket);
      await read(18);
      const name = Buffer.from(exportName);
      const message = Buffer.alloc(4 + 16 + 4);
      message.writeUInt32BE(3, 0);
      message.write('IHAVEOPT', 4);
      message.writeUInt32BE(7, 12);
      message.writeUInt32BE(name.length + 6, 16);
      message.writeUInt32BE(name.length, 20);
      socket.write(Buffer.concat([message, name, Buffer.alloc(2)]));
      for (;;) {
        const header = await read(20);
        await read(header.readUInt32BE(16));
        const kind = header.readUInt32BE(12);
        if (kind !== replyKinds.info) return kind === replyKinds.ack;
      }
    } finally {
      socket.destroy();
    }
  }

  async ovsdb(method: string, params: readonly unknown[]): Promise<unknown> {
    const socket = await this.connect('pileus-ovn/1');
    try {
      socket.write(JSON.stringify({ method, params, id: 'asked' }));
      let text = '';
      for await (const chunk of socket) {
        text += String(chunk);
        try {
          return (JSON.parse(text) as { result: unknown }).result;
        } catch (error) {
          // The response is still incomplete.
          if (!(error instanceof SyntaxError)) throw error;
        }
      }
      throw new Error(`no answer to ${method}: ${text}`);
    } finally {
      socket.destroy();
    }
  }

  /** The status of a metadata request from this address in this network. */
  metadata(network: string, address: string): Promise<number> {
    return new Promise((resolve, reject) => {
      const message = request(
        {
          agent: new Agent({ ...this.tls, ALPNProtocols: ['http/1.1'] }),
          host: this.tls.host,
          port: this.tls.port,
          path: '/metadata/openstack/latest/meta_data.json',
          headers: { 'pileus-network': network, 'pileus-address': address },
        },
        (answer) => {
          answer.resume();
          resolve(answer.statusCode ?? 0);
        },
      );
      message.once('error', reject);
      message.end();
    });
  }
}

function reader(socket: TLSSocket): (count: number) => Promise<Buffer> {
  const chunks = socket[Symbol.asyncIterator]();
  let held: Buffer = Buffer.alloc(0);
  return async (count) => {
    while (held.length < count) {
      const { value, done } = await chunks.next();
      if (done === true) throw new Error('the connection was cut');
      held = Buffer.concat([held, value as Buffer]);
    }
    const taken = held.subarray(0, count);
    held = held.subarray(count);
    return taken;
  };
}
