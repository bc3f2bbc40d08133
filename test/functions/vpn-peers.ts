/** VPN peers in network namespaces: strongSwan with swanctl, and a wg-quick client. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { tryCommand } from '../../cloud/network/testing/lab.ts';

/** Both daemons have fixed names in /run, so each gets its own, and dies with its PID namespace. */
export class VpnPeer {
  private readonly namespace: string;
  private readonly folder: string;
  private child: ChildProcess | undefined;
  log = '';

  constructor(namespace: string, parent: string) {
    this.namespace = namespace;
    this.folder = fs.mkdtempSync(join(parent, 'peer-'));
  }

  strongSwan(swanctlConf: string): Promise<void> {
    const load =
      'random nonce openssl hmac xcbc kdf kernel-libipsec kernel-netlink socket-default vici';
    const settings = `charon {\nload = ${load}\n}\nswanctl {\nload = openssl\n}\n`;
    return this.start({ 'strongswan.conf': settings, 'swanctl.conf': swanctlConf }, [
      'mount --bind strongswan.conf /etc/strongswan.conf',
      'mount --bind swanctl.conf /etc/swanctl/swanctl.conf',
      '/usr/lib/ipsec/charon >&2 &',
      'until [ -S /run/charon.vici ]; do kill -0 $!; sleep 0.1; done',
      'swanctl --load-all >&2',
    ]);
  }

  wireGuard(configuration: string): Promise<void> {
    return this.start({ 'wg0.conf': configuration }, ['wg-quick up ./wg0.conf >&2']);
  }

  /** Does not notify the other end. */
  async kill(): Promise<void> {
    const { child } = this;
    if (child === undefined) return;
    this.child = undefined;
    child.stdin?.end();
    if (child.exitCode === null) await once(child, 'exit');
    // A kernel with WireGuard keeps the device.
    await tryCommand(`ip -n ${this.namespace} link delete wg0`);
  }

  private async start(files: Record<string, string>, lines: readonly string[]): Promise<void> {
    await this.kill();
    for (const [name, content] of Object.entries(files))
      fs.writeFileSync(join(this.folder, name), content, { mode: 0o600 });
    const script = ['mount -t tmpfs run /run', ...lines, 'echo ready', 'read end'].join('\n');
    const unshare = ['unshare', '--mount-proc', '--pid', '--kill-child', 'sh', '-ec', script];
    const child = spawn('ip', ['netns', 'exec', this.namespace, ...unshare], { cwd: this.folder });
    this.child = child;
    child.stderr.on('data', (text) => (this.log += text));
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
    if (child.exitCode !== null) throw new Error(`the peer did not start: ${this.log}`);
  }
}

export interface Office {
  readonly gateway: string;
  readonly psk: string;
  readonly version?: number;
  readonly ike?: string;
  readonly esp?: string;
  readonly local?: string;
  readonly remote?: string;
  readonly initiates?: boolean;
}

/** With VPNaaS's default policies unless others are given. */
export const swanctlOf = (office: Office): string => `connections {
  cloud {
    version = ${office.version ?? 1}
    remote_addrs = ${office.gateway}
    proposals = ${office.ike ?? 'aes128-sha1-modp1536'}
    local {
      auth = psk
      id = office.example
    }
    remote {
      auth = psk
      id = ${office.gateway}
    }
    children {
      cloud {
        local_ts = ${office.local ?? '192.168.50.0/24'}
        remote_ts = ${office.remote ?? '10.1.0.0/24'}
        esp_proposals = ${office.esp ?? 'aes128-sha1-modp1536'}
        start_action = ${office.initiates ? 'start' : 'none'}
      }
    }
  }
}
secrets {
  ike {
    secret = 0x${Buffer.from(office.psk).toString('hex')}
  }
}
`;
