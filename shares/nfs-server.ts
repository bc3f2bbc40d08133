/** The NFS-Ganesha of one share. */
import { hash } from 'node:crypto';
import type { PlannedShare } from '#common/share-plan';
import type { DaemonParts } from './parts.ts';
import { SandboxedDaemon } from './sandboxed-daemon.ts';

export interface NfsTerms extends Pick<PlannedShare, 'id' | 'name' | 'smb' | 'networks'> {
  readonly address: { readonly host: string; readonly port: number };
  /** It has the mount `volume`, and those of `snapshots` in the folder of that name. */
  readonly folder: string;
  readonly snapshots: readonly string[];
}

const netconfig = `udp tpi_clts v inet udp - -
tcp tpi_cots_ord v inet tcp - -
udp6 tpi_clts v inet6 udp - -
tcp6 tpi_cots_ord v inet6 tcp - -
`;

export class NfsServer {
  private readonly daemon: SandboxedDaemon;

  constructor(name: string, folder: string, parts: DaemonParts) {
    this.daemon = new SandboxedDaemon(`nfs-${name}`, folder, parts);
  }

  /** Other networks restart the daemon, so that no client keeps an access that has ended. */
  async ensure(terms: NfsTerms): Promise<void> {
    const hasChanged = this.daemon.configure({
      'ganesha.conf': renderConfig(terms),
      netconfig,
    });
    const start = `ln -sf /proc/mounts /etc/mtab
      exec ganesha.nfsd -F -L STDERR -f /etc/ganesha.conf -p /run/ganesha.pid`;
    const wasRunning = await this.daemon.ensure({
      command: ['sh', '-ec', start],
      address: terms.address,
      setting: 'shares.nfsPort',
      shares: terms.folder,
      identity: JSON.stringify([terms.networks, terms.smb]),
    });
    if (wasRunning && hasChanged) await this.daemon.run(['sh', '-c', 'kill -HUP 2']);
  }

  stop(): Promise<void> {
    return this.daemon.stop();
  }
}

/**
 * A client reclaims its locks only from the same owner and scope. An idle one renews its lease
 * within 7 s, and so notices a new server within the grace period. Linux retries after 12.7 s of
 * grace, and then not before 25.5 s.
 */
function renderConfig({ id: owner, name, smb, networks, address, snapshots }: NfsTerms): string {
  // Ganesha reads a prefix length only from 1 to 99, and otherwise exports nothing.
  const spelled = (network: string) =>
    ({ '0.0.0.0/0': '0.0.0.0/1, 128.0.0.0/1', '::/0': '::/1, 8000::/1' })[network] ??
    network.replace(/\/128$/, '');
  const exported = (id: number, path: string, pseudo: string, access: string) => `EXPORT {
  Export_Id = ${id};
  Path = "/shares/${path}/files";
  Pseudo = "/${pseudo}";
  Access_Type = None;
  Squash = No_Root_Squash;
  SecType = sys;
  PrivilegedPort = true;
  ${smb ? 'Attr_Expiration_Time = 0;' : ''}
  CLIENT { Clients = ${networks.map(spelled).join(', ')}; Protocols = 4; Access_Type = ${access}; }
  FSAL { Name = VFS; }
}\n`;
  const ofSnapshots = [...exportIdsOf(snapshots)].map(([id, one]) =>
    exported(id, `snapshots/${one}`, `snapshots/${one.replace('@GMT-', '')}`, 'RO'),
  );
  return `NFS_CORE_PARAM {
  Protocols = 4;
  Bind_Addr = ${address.host};
  NFS_Port = ${address.port};
  Enable_UDP = false;
  Enable_NLM = false;
  Enable_RQUOTA = false;
}
NFSv4 {
  Server_Owner = "${owner}";
  Server_Scope = "${owner}";
  Lease_Lifetime = 10;
  Grace_Period = 10;
  Only_Numeric_Owners = true;
  RecoveryBackend = fs;
  RecoveryRoot = "/shares/volume/nfs";
}
NFS_KRB5 { Active_krb5 = false; }
${smb ? 'MDCACHE { Dir_Chunk = 0; }' : ''}
${exported(1, 'volume', name, 'RW')}${ofSnapshots.join('')}`;
}

/** File handles contain the ID, so it must not depend on the machine or on later snapshots. */
function exportIdsOf(snapshots: readonly string[]): Map<number, string> {
  const ids = new Map<number, string>();
  for (const name of snapshots.toSorted()) {
    let id = 2 + (hash('sha256', name, 'buffer').readUInt32BE() % 65_000);
    while (ids.has(id)) id++;
    ids.set(id, name);
  }
  return ids;
}
