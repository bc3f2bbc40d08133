/** Test hosts and guests as network namespaces, connected by veth pairs. Needs root. */
import { execFile, execFileSync, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '#common/testing/until';
import { tapOf } from '../host/names.ts';
import type { ServerPort } from '../index.ts';

export function sh(command: string): string {
  return execFileSync('sh', ['-c', command], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

export function tryCommand(
  command: string,
): Promise<{ readonly ok: boolean; readonly out: string }> {
  return new Promise((resolve) => {
    execFile(
      'sh',
      ['-c', command],
      { encoding: 'utf8', timeout: 240_000 },
      (error, stdout, stderr) => resolve({ ok: error === null, out: `${stdout}${stderr}` }),
    );
  });
}

const dhcpScript = `#!/bin/sh
[ "$1" = bound ] || exit 0
ip address replace $ip/$mask dev $interface
ip link set $interface mtu \${mtu:-1500}
for one in $staticroutes; do [ -z "$to" ] && { to=$one; continue; }; ip route replace $to via $one; to=; done
[ -n "$router" ] && ip route replace default via $router
env > $PILEUS_LEASE
exit 0
`;

export class Lab {
  readonly folder = fs.mkdtempSync(join(tmpdir(), 'pnl-'));
  readonly tag: string;
  private readonly namespaces: string[] = [];

  constructor(tag: string) {
    this.tag = tag;
    fs.writeFileSync(join(this.folder, 'dhcp.sh'), dhcpScript, { mode: 0o755 });
  }

  private namespace(name: string): string {
    const full = `${this.tag}${name}`;
    sh(`ip netns add ${full}; ip -n ${full} link set lo up`);
    this.namespaces.push(full);
    return full;
  }

  twoHosts(): [string, string] {
    const [one, two] = [this.namespace('h1'), this.namespace('h2')];
    sh(`ip link add up1 netns ${one} type veth peer name up2 netns ${two}`);
    for (const [host, device] of [
      [one, 'up1'],
      [two, 'up2'],
    ])
      sh(`ip netns exec ${host} ethtool -K ${device} tx off`);
    return [one, two];
  }

  /** A namespace whose only device is attached to the host like a tap. */
  guest(name: string, host: string, port: Pick<ServerPort, 'id' | 'macAddress'>): Guest {
    const namespace = this.namespace(name);
    sh(
      `ip link add ${tapOf(port.id)} up netns ${host} type veth peer name eth0 netns ${namespace}`,
    );
    sh(
      `ip -n ${namespace} link set eth0 address ${port.macAddress} up; ip netns exec ${namespace} ethtool -K eth0 tx off`,
    );
    return new Guest(namespace, this.folder);
  }

  close(): void {
    for (const namespace of this.namespaces) {
      const pids = sh(`ip netns pids ${namespace} || true`)
        .trim()
        .split('\n')
        .filter((pid) => pid !== '');
      for (const pid of pids) process.kill(Number(pid), 'SIGKILL');
      sh(`ip netns delete ${namespace}`);
    }
    fs.rmSync(this.folder, { recursive: true, force: true });
  }
}

/** An EtherType for local experiments. */
const endType = '88b6';
/** The minimum length of a capture, for frames whose sender expects no reply. */
const inFlightMs = 1_000;

export class Guest {
  readonly namespace: string;
  private readonly folder: string;

  constructor(namespace: string, folder: string) {
    this.namespace = namespace;
    this.folder = folder;
  }

  run(command: string) {
    return tryCommand(`ip netns exec ${this.namespace} sh -c '${command}'`);
  }

  python(text: string) {
    return tryCommand(`ip netns exec ${this.namespace} /usr/bin/python3 -c '${text}'`);
  }

  async lease(): Promise<Readonly<Record<string, string>>> {
    const file = join(this.folder, `${this.namespace}.lease`);
    const { out } = await tryCommand(
      `PILEUS_LEASE=${file} ip netns exec ${this.namespace} busybox udhcpc -f -n -q -t 200 -T 1 -i eth0 -O mtu -O staticroutes -s ${join(this.folder, 'dhcp.sh')}`,
    );
    if (!fs.existsSync(file)) throw new Error(`no lease: ${out}`);
    return Object.fromEntries(
      fs
        .readFileSync(file, 'utf8')
        .split('\n')
        .map((line) => [line.split('=')[0] ?? '', line.slice(line.indexOf('=') + 1)]),
    );
  }

  async reaches(address: string, count = 2): Promise<boolean> {
    return (await this.run(`ping -c ${count} -i 0.2 -W 1 ${address}`)).ok;
  }

  /** Replies to every TCP connection with one line, until the lab is closed. */
  serve(port: number, reply: string): void {
    const text = `
import socket
s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("0.0.0.0", ${port})); s.listen(16)
while True:
    c, who = s.accept()
    import threading
    def talk(c=c, who=who):
        try:
            while True:
                d = c.recv(100)
                if not d: break
                c.sendall(("${reply} " + who[0] + "\\n").encode())
        except OSError: pass
    threading.Thread(target=talk, daemon=True).start()
`;
    spawn('ip', ['netns', 'exec', this.namespace, '/usr/bin/python3', '-c', text], {
      stdio: 'ignore',
      detached: true,
    }).unref();
  }

  async forge(...frames: readonly string[]): Promise<void> {
    const file = join(this.folder, `${this.namespace}.frames`);
    fs.writeFileSync(file, frames.join('\n'));
    const text = `import socket,binascii; s=socket.socket(socket.AF_PACKET, socket.SOCK_RAW); s.bind(("eth0",0)); [s.send(binascii.unhexlify(l.strip())) for l in open("${file}") for _ in range(3)]`;
    const { ok, out } = await tryCommand(
      `ip netns exec ${this.namespace} /usr/bin/python3 -c '${text}'`,
    );
    if (!ok) throw new Error(out);
  }

  /** Captures until the lab is closed. The returned function searches the capture. */
  async record(): Promise<(hex: string) => boolean> {
    const file = join(this.folder, `${this.namespace}.pcap`);
    const options = ['-Q', 'in', '--immediate-mode', '-U', '-n', '-i', 'eth0', '-w', file];
    const command = ['netns', 'exec', this.namespace, 'tcpdump', '-Z', 'root', ...options];
    spawn('ip', command, { stdio: 'ignore', detached: true }).unref();
    await until(() => fs.existsSync(file));
    return (hex) => fs.readFileSync(file).includes(Buffer.from(hex, 'hex'));
  }

  /** Whether a frame that matches the filter arrives while `what` runs. */
  async receives(filter: string, what: () => Promise<unknown>): Promise<boolean> {
    const options = ['--immediate-mode', '-c', '1', '-e', '-n', '-i', 'eth0'];
    const expression = `ether proto 0x${endType} or (inbound and (${filter}))`;
    const tcpdump = spawn('ip', [
      'netns',
      'exec',
      this.namespace,
      'tcpdump',
      ...options,
      expression,
    ]);
    const first = textOf(tcpdump.stdout);
    let log = '';
    tcpdump.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()));
    try {
      await until(() => log.includes('listening on') || tcpdump.exitCode !== null);
      if (!log.includes('listening on')) throw new Error(`tcpdump: ${log}`);
      await Promise.all([what(), Promise.race([first, sleep(inFlightMs)])]);
      // The capture ends with a frame of the guest's own, so nothing that arrived before is missed.
      if (tcpdump.exitCode === null)
        await this.forge(`0180c200000e020000000000${endType}`.padEnd(120, '0'));
      return !(await first).includes(`(0x${endType})`);
    } finally {
      tcpdump.kill();
    }
  }
}

/** Reads one line over a new TCP connection. `prefix` selects the namespace. */
export async function readOverTcp(
  prefix: string,
  address: string,
  port: number,
): Promise<string | undefined> {
  const text = `import socket; s=socket.create_connection(("${address}",${port}),2); s.sendall(b"x"); print(s.recv(100).decode().strip())`;
  const { ok, out } = await tryCommand(`${prefix} /usr/bin/python3 -c '${text}'`);
  return ok ? out.trim() : undefined;
}
