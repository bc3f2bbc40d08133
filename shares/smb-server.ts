/**
 * The one Samba of a machine. A login that changes in any way gets a new user ID, and each session
 * of another ID is killed, so that a session never outlasts the rights with which it began.
 */
import { runTool } from '#common/system/tools';
import type { DaemonParts, Login } from './parts.ts';
import { SandboxedDaemon } from './sandboxed-daemon.ts';
import {
  type Account,
  renderAccounts,
  renderSmbConfig,
  type SmbShare,
  usableLogins,
} from './smb-config.ts';

export interface SmbTerms {
  readonly shares: readonly SmbShare[];
  readonly logins: readonly Login[];
  readonly address: { readonly host: string; readonly port: number };
  /** It has a folder for each share, named by the share's ID. */
  readonly folder: string;
}

const config = '--configfile=/etc/smb.conf';
const firstUid = 100_000;
/** A login that read the old passwords may appear among the sessions this much later. */
const lateLoginMs = 3_000;

export class SmbServer {
  private readonly daemon: SandboxedDaemon;
  private readonly parts: DaemonParts;
  private readonly groupIds = new Map<string, number>();
  private accounts = new Map<string, Account>();
  private nextUid = firstUid;
  /** The shares to which clients may be connected. */
  private open: readonly SmbShare[] = [];
  private isStale = false;
  private sweepUntilMs: number | undefined;

  constructor(folder: string, parts: DaemonParts) {
    this.daemon = new SandboxedDaemon('smb', folder, parts);
    this.parts = parts;
  }

  async ensure({ shares, logins, address, folder }: SmbTerms): Promise<void> {
    const { daemon } = this;
    await this.updateAccounts(usableLogins(logins));
    daemon.configure(renderAccounts([...this.accounts.values()], this.groupIds));
    if (daemon.configure({ 'smb.conf': renderSmbConfig(shares, address) })) this.isStale = true;
    const wasRunning = await daemon.ensure({
      command: ['smbd', '--foreground', '--no-process-group', '--debug-stdout', config],
      address,
      setting: 'shares.smbPort',
      shares: folder,
    });
    if (wasRunning) await this.endSessions();
    if (wasRunning && this.isStale) {
      await daemon.run(['smbcontrol', config, 'all', 'reload-config']);
      // A client that connected before NFS was turned on would keep its oplocks.
      const keyOf = ({ id, networks }: SmbShare) => `${id} ${networks.length === 0}`;
      for (const one of this.open.filter((old) => !shares.map(keyOf).includes(keyOf(old))))
        await daemon.run(['smbcontrol', config, 'all', 'close-share', one.name]);
    }
    this.isStale = false;
    this.open = shares;
  }

  stop(): Promise<void> {
    return this.daemon.stop();
  }

  private async updateAccounts(logins: readonly Login[]): Promise<void> {
    const wanted = new Map(logins.map((login) => [JSON.stringify(login), login]));
    const kept = new Map(this.accounts.entries().filter(([key]) => wanted.has(key)));
    if (kept.size < this.accounts.size)
      this.sweepUntilMs = this.parts.clock.monotonicMs() + lateLoginMs;
    const added = [...wanted].filter(([key]) => !kept.has(key));
    const hashes = await ntHashesOf(added.map(([, { secretKey }]) => secretKey));
    for (const [at, [key, login]] of added.entries())
      kept.set(key, { ...login, uid: this.nextUid++, ntHash: hashes[at] ?? '' });
    this.accounts = kept;
  }

  private async endSessions(): Promise<void> {
    if (this.sweepUntilMs === undefined) return;
    const isLast = this.parts.clock.monotonicMs() > this.sweepUntilMs;
    const valid = new Set(this.accounts.values().map(({ uid }) => uid));
    const sessions = await this.daemon.run(['smbstatus', config, '--processes', '--numeric']);
    // A session that is still logging in has the user ID 2^32 - 1.
    const isOurs = (uid: number) => uid >= firstUid && uid < this.nextUid;
    const ended = [...sessions.matchAll(/^(\d+) +(\d+) /gm)]
      .filter(([, , uid]) => isOurs(Number(uid)) && !valid.has(Number(uid)))
      .map(([, pid = '']) => pid);
    // A session may have ended by itself meanwhile.
    if (ended.length > 0) await this.daemon.run(['sh', '-c', 'kill -KILL "$@"; :', 'sh', ...ended]);
    if (isLast) this.sweepUntilMs = undefined;
  }
}

/** OpenSSL has MD4 only in a provider that a process must load at its start. */
async function ntHashesOf(passwords: readonly string[]): Promise<string[]> {
  if (passwords.length === 0) return [];
  const script = `for (const one of JSON.parse(fs.readFileSync(0)))
    console.log(require('node:crypto').hash('md4', Buffer.from(one, 'utf16le')))`;
  const command = [process.execPath, '--openssl-legacy-provider', '--eval', script];
  const options = {
    input: JSON.stringify(passwords),
    outputBytesMax: 64 * passwords.length + 4096,
  };
  return (await runTool(command, options)).toUpperCase().split('\n');
}
